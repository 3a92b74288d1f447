"""The pytest plug-in. pytest loads it on every run, so it imports `odradek` only when a test asks for a cluster."""

from collections.abc import Generator, Iterator, Mapping
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

import pytest

if TYPE_CHECKING:
    from odradek import LocalCluster

_REPORTED_LINES_MAX = 200

_started_with: WeakKeyDictionary[LocalCluster, Mapping[str, Any]] = WeakKeyDictionary()
# An item's funcargs lack what it has asked for with getfixturevalue().
_used_by: WeakKeyDictionary[pytest.Item, LocalCluster] = WeakKeyDictionary()


@pytest.fixture(scope="session")
def odradek_options() -> Mapping[str, Any]:
    """The arguments for start_cluster(). Override this fixture in your top conftest.py."""
    return {}


@pytest.fixture(scope="session")
def odradek_session_cluster(odradek_options: Mapping[str, Any]) -> Iterator[LocalCluster]:
    """The Kafka cluster of this run or xdist worker, for fixtures of a wider scope. It causes no reset."""
    from odradek import start_cluster

    with start_cluster(**odradek_options) as cluster, cluster._shared():
        _started_with[cluster] = odradek_options
        yield cluster


@pytest.fixture
def odradek_cluster(
    request: pytest.FixtureRequest, odradek_session_cluster: LocalCluster, odradek_options: Mapping[str, Any]
) -> Iterator[LocalCluster]:
    """A Kafka cluster that is reset after the test."""
    if _started_with.get(odradek_session_cluster, odradek_options) != odradek_options:
        pytest.fail(
            "this test has other odradek_options than those with which the run's cluster was started: override them "
            "only in your top conftest.py, and use odradek.start_cluster() for a different cluster",
            pytrace=False,
        )
    _used_by[request.node] = odradek_session_cluster
    yield odradek_session_cluster
    odradek_session_cluster.reset()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    cluster = _used_by.get(item) or (getattr(item, "funcargs", None) or {}).get("odradek_session_cluster")
    if report.failed and cluster is not None:
        report.sections.append((f"Odradek node logs {report.when}", _last_logs(cluster)))
    return report


def _last_logs(cluster: LocalCluster) -> str:
    try:
        return "\n".join(cluster.logs().splitlines()[-_REPORTED_LINES_MAX:])
    except Exception as error:  # An error in a hook would end the whole run, and the test may have replaced sockets.
        return f"The logs are not available: {error}"
