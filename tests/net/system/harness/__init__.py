"""The harness for tests of real processes. ../conftest.py offers its classes as fixtures."""

from .checks import PATIENCE, Unavailable, Wrong, equal, eventually, require, until
from .cluster import Cluster, HostCluster
from .daemons import DaemonCluster, request
from .paths import ROOT, built, place
from .ports import free_address, free_port
from .process import ENVIRONMENT, Process, Processes, next_line, run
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
    "built",
    "equal",
    "eventually",
    "free_address",
    "free_port",
    "next_line",
    "place",
    "request",
    "require",
    "run",
    "until",
]
