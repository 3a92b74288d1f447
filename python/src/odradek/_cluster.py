import json
import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any, Literal, Self, overload

from ._api import Api
from ._clients import decode_client_files, keyword_login, librdkafka_login
from ._errors import OdradekError
from ._injection import Injection
from ._names import ApiName, ErrorName
from ._process import UpProcess
from ._values import (
    Configs,
    ConsumedRecord,
    Data,
    Record,
    RecordPosition,
    Topic,
    as_text,
    decode_record,
    encode_record,
    encode_topic,
    without_none,
    wrong_type,
)


def start_cluster(
    *,
    nodes: int | None = None,
    topics: Iterable[str | Topic] = (),
    apply: str | os.PathLike[str] | None = None,
    settings: Configs | None = None,
    secure: bool = False,
    registry: bool = False,
    directory: str | os.PathLike[str] | None = None,
    timeout_ms: int = 180_000,
) -> LocalCluster:
    """Starts a cluster on free ports, by default with three nodes in a temporary directory, and waits for it.

    If it cannot start, this raises OdradekError with the cause, and leaves nothing running.
    """
    if isinstance(topics, str | Topic | Mapping):
        raise wrong_type("topics", "a list", topics)
    if directory == "":
        raise wrong_type("directory", "a path or None", directory)
    kept = None if directory is None else os.path.abspath(directory)
    arguments = [
        *(f"{flag}={value}" for flag, value in without_none({"--nodes": nodes, "--keep": kept}).items()),
        *(flag for flag, is_set in {"--secure": secure, "--registry": registry}.items() if is_set),
        *(f"--topic={json.dumps(encode_topic(topic))}" for topic in topics),
        *([] if apply is None else [f"--apply={os.path.abspath(apply)}"]),
        *(f"--set={key}={as_text(value)}" for key, value in (settings or {}).items()),
    ]
    process = UpProcess(arguments, is_temporary=directory is None)
    try:
        return LocalCluster(process, process.wait_until_ready(timeout_ms))
    except BaseException:
        process.stop()
        raise


class LocalCluster:
    """The result of `start_cluster`. Nodes are numbered from 1. A `with` block closes it at its end."""

    def __init__(self, process: UpProcess, ready: Mapping[str, Any]) -> None:
        self.brokers: list[str] = ready["kafka"]
        self.bootstrap_servers = ",".join(self.brokers)
        self.zookeeper_connect = ",".join(ready["zookeeper"])
        self.registry_url: str | None = ready["registry"]
        self.console_url: str = ready["console"]
        self.directory: str = ready["directory"]
        self.client_files = decode_client_files(ready["clientFiles"]) if "clientFiles" in ready else None
        self._process = process
        self._api = Api(process, ready)
        self._injections: list[Injection] = []
        self._is_shared = False
        self._last_logs: str | None = None

    @property
    def librdkafka(self) -> dict[str, Any]:
        """The config for confluent-kafka's clients. In a secure cluster it logs in as the super user admin."""
        login = librdkafka_login(self.client_files) if self.client_files else {}
        return {"bootstrap.servers": self.bootstrap_servers, **login}

    @property
    def kafka_python(self) -> dict[str, Any]:
        """The same as keyword arguments for kafka-python's clients."""
        login = keyword_login(self.client_files) if self.client_files else {}
        return {"bootstrap_servers": list(self.brokers), **login}

    @property
    def aiokafka(self) -> dict[str, Any]:
        """The same as keyword arguments for aiokafka's clients."""
        return self.kafka_python

    def create_topic(
        self,
        name: str | Topic,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        config: Configs | None = None,
    ) -> None:
        """Returns when every broker knows the topic's leaders. Fails if the topic exists."""
        options: dict[str, Any] = without_none(
            {"partitions": partitions, "replication_factor": replication_factor, "config": config}
        )
        topic = replace(name if isinstance(name, Topic) else Topic(name), **options)
        self._api.post("/topics", **encode_topic(topic))

    def produce(self, topic: str, records: Data | Record | Iterable[Data | Record]) -> list[RecordPosition]:
        """Writes records, or only their values, with acks=all. Returns their positions in the same order."""
        if isinstance(records, Data | Record):
            records = [records]
        # Iterating over a dict would write its keys.
        if isinstance(records, Mapping) or not isinstance(records, Iterable):
            raise wrong_type("produce", "str, bytes, an odradek.Record or a list of them", records)
        result = self._api.post("/records", topic=topic, records=[encode_record(record) for record in records])
        return [RecordPosition(each["partition"], each["offset"]) for each in result["positions"]]

    @overload
    def consume(
        self,
        topic: str,
        *,
        count: int | None = None,
        partition: int | None = None,
        read_uncommitted: bool = False,
        encoding: Literal["utf8"] = "utf8",
        timeout_ms: int | None = None,
    ) -> list[ConsumedRecord[str]]: ...

    @overload
    def consume(
        self,
        topic: str,
        *,
        count: int | None = None,
        partition: int | None = None,
        read_uncommitted: bool = False,
        encoding: Literal["bytes"],
        timeout_ms: int | None = None,
    ) -> list[ConsumedRecord[bytes]]: ...

    def consume(
        self,
        topic: str,
        *,
        count: int | None = None,
        partition: int | None = None,
        read_uncommitted: bool = False,
        encoding: str = "utf8",
        timeout_ms: int | None = None,
    ) -> list[ConsumedRecord[Any]]:
        """Reads all committed records without a group, by partition and offset. Waits until there are `count`."""
        if encoding not in ("utf8", "bytes"):
            raise wrong_type("consume: encoding", "'utf8' or 'bytes'", encoding)
        result = self._api.get(
            "/records",
            topic=topic,
            count=count,
            partition=partition,
            readUncommitted=read_uncommitted,
            timeoutMs=timeout_ms,
        )
        return [decode_record(record, as_bytes=encoding == "bytes") for record in result["records"]]

    def leader_of(self, topic: str, partition: int = 0) -> int:
        """The node that leads a partition. Waits for a failover that is due."""
        return int(self._api.get("/leader", topic=topic, partition=partition)["leader"])

    def wait_until_healthy(self, *, timeout_ms: int | None = None) -> None:
        """Returns when the nodes without a fault lead all partitions and make up their ISRs."""
        self._api.get("/healthy", timeoutMs=timeout_ms)

    def reset(self) -> None:
        """Ends all faults, removes transactions, groups, topics and schemas, and creates the `topics` option again."""
        self._remove_injections()
        self._api.post("/reset")

    def logs(self, node: int | None = None) -> str:
        """The last 2,000 log lines of one node or of each. Also works after `close`."""
        if self._last_logs is None:
            return str(self._api.get("/logs", node=node)["text"])
        prefix = "" if node is None else f"node {node} "
        return "".join(line for line in self._last_logs.splitlines(keepends=True) if line.startswith(prefix))

    def kill(self, node: int) -> None:
        """Kills a node like kill -9. It stays down."""
        self._control(node, "kill")

    def stop(self, node: int) -> None:
        """Stops a node with a controlled shutdown, which moves its leaders first. It stays down."""
        self._control(node, "stop")

    def start(self, node: int) -> None:
        """Starts a killed or stopped node, and waits until its broker serves requests."""
        self._control(node, "start")

    def pause(self, node: int) -> None:
        """Freezes a node: its connections stay open, but it responds to nobody."""
        self._control(node, "pause")

    def resume(self, node: int) -> None:
        """Ends a pause."""
        self._control(node, "resume")

    def isolate(self, node: int) -> None:
        """Cuts a node off from the other nodes. Clients still reach it."""
        self._control(node, "isolate")

    def heal(self) -> None:
        """Ends every isolation."""
        self._api.post("/heal")

    def inject(
        self,
        api: ApiName | str,
        *,
        error: ErrorName | str | int | None = None,
        disconnect: bool = False,
        delay_ms: int | None = None,
        topic: str | None = None,
        times: int | None = None,
    ) -> Injection:
        """Makes clients' requests of one API, such as "Produce", fail, slow down or lose their connection."""
        result = self._api.post(
            "/injections", api=api, error=error, disconnect=disconnect, delayMs=delay_ms, topic=topic, times=times
        )
        injection = Injection(self._api, result["id"])
        self._injections.append(injection)
        return injection

    def close(self) -> None:
        """Stops all nodes, and removes a temporary directory. It does nothing a second time, or in a forked child."""
        if self._is_shared or not self._process.is_owned:
            return
        try:
            # A cluster that has died must still be cleaned up.
            with suppress(OdradekError):
                self._remove_injections()
                self._last_logs = self.logs()
        finally:
            self._api.is_closed = True
            self._process.stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<LocalCluster {self.bootstrap_servers}>"

    @contextmanager
    def _shared(self) -> Iterator[None]:
        """For the plug-in: within this block, a test cannot close the cluster that later tests need."""
        self._is_shared = True
        try:
            yield
        finally:
            self._is_shared = False

    def _control(self, node: int, action: str) -> None:
        if not isinstance(node, int):
            raise wrong_type(action, "a node's number", node)
        self._api.post(f"/nodes/{node}/{action}")

    def _remove_injections(self) -> None:
        """One by one, so that each learns its final count."""
        while self._injections:
            self._injections.pop().remove()
