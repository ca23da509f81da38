"""Safe changes in a fleet of real processes, which a supervisor restarts."""
