"""The pytest plug-in. pytest loads it on every run, so it imports `odradek` only when a test asks for a cluster."""

from __future__ import annotations

from collections.abc import Generator, Iterator, Mapping
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from odradek import LocalCluster

_REPORTED_LINES_MAX = 200


@pytest.fixture(scope="session")
def odradek_options() -> Mapping[str, Any]:
    """The arguments for start_cluster(). Override this fixture in your top conftest.py."""
    return {}


@pytest.fixture(scope="session")
def odradek_session_cluster(odradek_options: Mapping[str, Any]) -> Iterator[LocalCluster]:
    """The Kafka cluster of this run or xdist worker, for fixtures of a wider scope. It causes no reset."""
    from odradek import start_cluster

    with start_cluster(**odradek_options) as cluster:
        yield cluster


@pytest.fixture
def odradek_cluster(odradek_session_cluster: LocalCluster) -> Iterator[LocalCluster]:
    """A Kafka cluster that is reset after the test."""
    yield odradek_session_cluster
    odradek_session_cluster.reset()


# The newer `wrapper=True` would break every run of an older pytest, even one that uses no cluster.
@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report = (yield).get_result()
    cluster = (getattr(item, "funcargs", None) or {}).get("odradek_session_cluster")
    if report.failed and cluster is not None:
        report.sections.append((f"Odradek node logs {report.when}", _last_logs(cluster)))


def _last_logs(cluster: LocalCluster) -> str:
    try:
        return "\n".join(cluster.logs().splitlines()[-_REPORTED_LINES_MAX:])
    except Exception as error:  # An error in a hook would end the whole run, and the test may have replaced sockets.
        return f"The logs are not available: {error}"
