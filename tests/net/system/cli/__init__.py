"""Every command and exit code of the command line, against processes that embed the map."""
