"""Topics and records, and their form in the API."""

import json
from base64 import b64decode, b64encode
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, NamedTuple

from ._errors import OdradekError

Data = str | bytes | bytearray | memoryview
type Configs = Mapping[str, str | int | float | bool]


@dataclass(frozen=True)
class Topic:
    """By default, a topic has one partition and up to three replicas."""

    name: str
    _: KW_ONLY
    partitions: int | None = None
    replication_factor: int | None = None
    config: Configs | None = None


@dataclass(frozen=True, kw_only=True)
class Record:
    """A record to write. Text becomes UTF-8, a value of None is a tombstone, and `timestamp` is in milliseconds."""

    value: Data | None
    key: Data | None = None
    headers: Mapping[str, Data | None] = field(default_factory=dict)
    partition: int | None = None
    timestamp: int | None = None


class RecordPosition(NamedTuple):
    partition: int
    offset: int


@dataclass(frozen=True)
class ConsumedRecord[Decoded: (str, bytes)]:
    topic: str
    partition: int
    offset: int
    timestamp: int
    key: Decoded | None
    value: Decoded | None
    headers: dict[str, Decoded | None]


def without_none(fields: Mapping[str, object]) -> dict[str, object]:
    return {name: value for name, value in fields.items() if value is not None}


def as_text(value: object) -> str:
    return json.dumps(value) if isinstance(value, bool) else str(value)


def wrong_type(where: str, expected: str, value: object) -> OdradekError:
    return OdradekError("ERR_USAGE", f"{where}: expected {expected}, not {value!r:.80}")


def encode_topic(topic: str | Topic) -> dict[str, object]:
    if isinstance(topic, str):
        return {"name": topic}
    if not isinstance(topic, Topic):
        raise wrong_type("topics", "a name or an odradek.Topic", topic)
    # As text, because JavaScript would round a 64-bit number.
    config = {key: as_text(value) for key, value in (topic.config or {}).items()}
    sizes = {"partitions": topic.partitions, "replicationFactor": topic.replication_factor}
    return {"name": topic.name, "config": config, **without_none(sizes)}


def encode_record(record: Data | Record) -> dict[str, object]:
    if isinstance(record, Data):
        record = Record(value=record)
    if not isinstance(record, Record):
        raise wrong_type("produce", "str, bytes or an odradek.Record", record)
    if not isinstance(record.headers, Mapping):
        raise wrong_type("produce: headers", "a dict", record.headers)
    return {
        "key": _encode("key", record.key),
        "value": _encode("value", record.value),
        "headers": {name: _encode(f"header {name}", data) for name, data in record.headers.items()},
        **without_none({"partition": record.partition, "timestamp": record.timestamp}),
    }


def _encode(what: str, data: Data | None) -> str | None:
    if data is None:
        return None
    if not isinstance(data, Data):
        raise wrong_type(f"produce: {what}", "str, bytes or None", data)
    return b64encode(data.encode() if isinstance(data, str) else data).decode()


def decode_record(fields: Mapping[str, Any], *, as_bytes: bool) -> ConsumedRecord[Any]:
    def decode(text: str | None) -> Any:
        if text is None:
            return None
        return b64decode(text) if as_bytes else b64decode(text).decode(errors="replace")

    return ConsumedRecord(
        topic=fields["topic"],
        partition=fields["partition"],
        offset=fields["offset"],
        timestamp=fields["timestamp"],
        key=decode(fields["key"]),
        value=decode(fields["value"]),
        headers={name: decode(text) for name, text in fields["headers"].items()},
    )
