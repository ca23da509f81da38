"""Faults of processes, networks and disks, judged by the histories of clients. See README.md."""
