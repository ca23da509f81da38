"""The harness for tests of real processes. ../conftest.py offers its classes as fixtures."""

from .checks import PATIENCE, Unavailable, Wrong, equal, eventually, in_parallel, require, until
from .cluster import Cluster, HostCluster, secret_of
from .daemons import DaemonCluster, request
from .paths import ROOT, built, place
from .ports import free_address, free_port
from .process import ENVIRONMENT, Process, Processes, attempt, is_running, next_line, run, unshared
from .proxy import Proxy

__all__ = [
    "ENVIRONMENT",
    "PATIENCE",
    "ROOT",
    "Cluster",
    "DaemonCluster",
    "HostCluster",
    "Process",
    "Processes",
    "Proxy",
    "Unavailable",
    "Wrong",
    "attempt",
    "built",
    "equal",
    "eventually",
    "free_address",
    "free_port",
    "in_parallel",
    "is_running",
    "next_line",
    "place",
    "request",
    "require",
    "run",
    "secret_of",
    "unshared",
    "until",
]
