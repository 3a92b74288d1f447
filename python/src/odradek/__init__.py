"""A real Kafka cluster for tests: `with start_cluster() as cluster: ...`."""

from ._clients import ClientFiles
from ._cluster import LocalCluster, start_cluster
from ._errors import OdradekError
from ._injection import Injection
from ._values import ConsumedRecord, Record, RecordPosition, Topic

__all__ = [
    "ClientFiles",
    "ConsumedRecord",
    "Injection",
    "LocalCluster",
    "OdradekError",
    "Record",
    "RecordPosition",
    "Topic",
    "start_cluster",
]
