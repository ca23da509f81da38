"""Clusters of confmand, which tests reach over HTTP."""

import contextlib
import http.client
import json

from .checks import eventually
from .cluster import Cluster
from .paths import built
from .ports import free_port


def request(address, method, target, body=None, timeout=20):
    """Returns the status and the text of the response. Every failure of the connection is an OSError."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=timeout)) as connection:
        try:
            connection.request(method, target, body)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except http.client.HTTPException as error:
            raise ConnectionError(str(error)) from error


class DaemonCluster(Cluster):
    """An option such as election_ms=500 becomes a flag. The option `members` takes ids."""

    is_strict = False

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.confmand = built(self.build, "confmand")
        self.http = {i: free_port() for i in self.addresses}

    def http_address(self, i):
        return f"{self.machines[i].address if self.machines else '127.0.0.1'}:{self.http[i]}"

    def command(self, i, members=None, directory=None, **options):
        given = {
            "id": i,
            "members": ",".join(f"{n}={self.addresses[n]}" for n in members or self.nodes),
            "http": self.http_address(i),
            "directory": self.path(directory) if directory else self.data(i),
        }
        flags = (f"--{name.replace('_', '-')}={value}" for name, value in (given | options).items())
        return [self.confmand, *flags]

    def request(self, i, *arguments, **options):
        return request(self.http_address(i), *arguments, **options)

    def status(self, i):
        """Returns None if the member does not answer within a second."""
        with contextlib.suppress(OSError):
            code, text = self.request(i, "GET", "/v1/status", timeout=1)
            return json.loads(text) if code == 200 else None
        return None

    def leader(self, nodes=None):
        """Returns the one of these members that leads in the highest term."""

        def leading():
            seen = map(self.status, nodes or self.nodes)
            return [
                (status["term"], status["id"]) for status in seen if status and status["role"] == "leader"
            ]

        return max(eventually(leading, "a member leads", 30))[1]
