"""These tests cause each failure of docs/operate/runbooks.md, and follow its runbook."""
