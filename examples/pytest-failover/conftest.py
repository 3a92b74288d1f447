"""The fixture `cluster`: one three-node Kafka cluster for the run, reset after each test."""

import json
import subprocess
import urllib.error
import urllib.request

import pytest


class Cluster:
    def __init__(self, ready):
        self.bootstrap_servers = ",".join(ready["kafka"])
        self._console = ready["console"]
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def call(self, method, path, **body):
        """Calls a route of the console's JSON API."""
        request = urllib.request.Request(
            f"{self._console}/api{path}",
            method=method,
            data=json.dumps(body).encode() if body else None,
            headers={"Content-Type": "application/json"},
        )
        try:
            with self._opener.open(request) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            raise RuntimeError(f"{method} {path}: {error.read().decode()}") from None


@pytest.fixture(scope="session")
def running_cluster():
    command = ["odradek", "up", "--ephemeral", "--faults", "--json"]
    # Leaving the block closes the cluster's standard input, and so does the death of this process.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        line = process.stdout.readline()
        assert line, "the cluster did not start: see its standard error"
        yield Cluster(json.loads(line))


@pytest.fixture
def cluster(running_cluster):
    yield running_cluster
    running_cluster.call("POST", "/faults/reset")
