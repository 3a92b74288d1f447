import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer

from odradek import ConsumedRecord, OdradekError, Record, Topic, start_cluster


def test_records_keep_every_field(odradek_cluster):
    odradek_cluster.create_topic(Topic("123", partitions=2), replication_factor=2, config={"retention.ms": -1})
    records = [
        Record(key="线轴", value=None, headers={"a": "", "b": None}, partition=1, timestamp=7),
        Record(value=bytes(range(256)) * 3000, partition=0),
    ]
    assert odradek_cluster.produce("123", records) == [(1, 0), (0, 0)]
    assert odradek_cluster.consume("123", partition=1) == [
        ConsumedRecord("123", 1, 0, 7, "线轴", None, {"a": "", "b": None})
    ]
    assert odradek_cluster.consume("123", encoding="bytes")[0].value == records[1].value


@pytest.mark.parametrize(
    ("call", "code", "message"),
    [
        (lambda cluster: cluster.produce("absent", "v"), "UNKNOWN_TOPIC_OR_PARTITION", "absent"),
        (lambda cluster: cluster.produce("small", "v" * 3_000_000), "MESSAGE_TOO_LARGE", "small"),
        (lambda cluster: cluster.produce("small", "v" * 300), "MESSAGE_TOO_LARGE", "small"),
        (lambda cluster: cluster.produce("orders", {"value": "v"}), "ERR_USAGE", "odradek.Record"),
        (lambda cluster: cluster.produce("orders", Record(value=1)), "ERR_USAGE", "value: expected str"),
        (lambda cluster: cluster.produce("orders", bytes(4_000_000)), "ERR_USAGE", "4 MiB"),
        (lambda cluster: cluster.consume("orders", count=1, timeout_ms=50), "ERR_TIMEOUT", "after 50 ms"),
        (lambda cluster: cluster.create_topic("orders"), "TOPIC_ALREADY_EXISTS", "orders"),
        (lambda cluster: cluster.kill(9), "ERR_USAGE", "there is no node 9"),
        (lambda cluster: cluster.inject("Prodcue", delay_ms=1), "ERR_USAGE", "did you mean Produce"),
    ],
)
def test_a_failed_call_names_its_cause(odradek_session_cluster, call, code, message):
    with pytest.raises(OdradekError, match=message) as raised:
        call(odradek_session_cluster)
    assert raised.value.code == code


def test_an_injection_spares_the_kit_and_keeps_its_count(odradek_cluster):
    with odradek_cluster.inject("Produce", error="NOT_ENOUGH_REPLICAS", times=2) as injection:
        odradek_cluster.produce("orders", "spared")
        assert injection.count == 0
        producer = Producer(odradek_cluster.librdkafka)
        producer.produce("orders", b"retried")
        assert producer.flush(60) == 0
        odradek_cluster.reset()
    assert injection.count == 2


@pytest.mark.parametrize(("fault", "end"), [("stop", "start"), ("pause", "resume"), ("isolate", "heal")])
def test_a_fault_moves_the_leader(odradek_cluster, fault, end):
    leader = odradek_cluster.leader_of("orders")
    getattr(odradek_cluster, fault)(leader)
    assert odradek_cluster.leader_of("orders") != leader
    getattr(odradek_cluster, end)(*([] if end == "heal" else [leader]))
    odradek_cluster.wait_until_healthy()
    odradek_cluster.create_topic("on-every-node", replication_factor=3)


def test_a_reset_ends_a_write_that_still_waits(odradek_cluster):
    odradek_cluster.create_topic("split", partitions=2, replication_factor=1)
    odradek_cluster.kill(odradek_cluster.leader_of("split", 1))
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(odradek_cluster.produce, "split", [Record(value="v", partition=n) for n in (0, 1)])
        odradek_cluster.consume("split", partition=0, count=1)
        odradek_cluster.reset()
        assert isinstance(waiting.exception(), OdradekError)


def test_a_named_directory_keeps_its_data_and_ports(tmp_path):
    with start_cluster(nodes=1, directory=tmp_path) as first:
        first.produce("orders", "kept")
    assert first.logs(1).startswith("node 1 ")
    with pytest.raises(OdradekError, match="closed"):
        first.consume("orders")
    with start_cluster(directory=tmp_path) as second:
        assert (second.brokers, second.consume("orders")[0].value) == (first.brokers, "kept")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"settings": {"num.partitons": 2}}, "did you mean num.partitions"),
        ({"settings": {"num.partitions": "many"}}, "num.partitions=many"),
        ({"topics": [Topic("wide", replication_factor=2)]}, "cannot create the topic wide"),
        ({"directory": ""}, "expected a path"),
        ({"topics": "orders"}, "expected a list"),
        (
            {"settings": {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}, "timeout_ms": 20_000},
            "(?is)not ready.*node 1 .*(denied|authoriz)",
        ),
        ({"timeout_ms": 1}, "not ready after 1 ms"),
    ],
)
def test_a_failed_start_names_its_cause(options, message, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with pytest.raises(OdradekError, match=message):
        start_cluster(nodes=1, **options)
    assert list(tmp_path.iterdir()) == []


def test_a_token_a_repeated_topic_and_a_removed_working_directory(monkeypatch, tmp_path):
    monkeypatch.setenv("ODRADEK_CONSOLE_TOKEN", "a" * 20)
    monkeypatch.chdir(tmp_path)
    with start_cluster(nodes=1, topics=["orders", "orders"]) as cluster:
        monkeypatch.undo()
        tmp_path.rmdir()
        cluster.kill(1)
        cluster.reset()
        assert cluster.consume("orders") == []


def test_a_file_gives_the_cluster_its_topics(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "kafka.yaml").write_text("topics:\n  orders: { partitions: 2, replicationFactor: 3 }\n")
    with start_cluster(nodes=1, apply="kafka.yaml") as cluster:
        cluster.reset()
        assert cluster.leader_of("orders", 1) == 1


def test_a_missing_runtime_is_named(monkeypatch, tmp_path):
    monkeypatch.setenv("ODRADEK_NODEJS", str(tmp_path / "absent"))
    with pytest.raises(OdradekError, match=r"absent.*ODRADEK_NODEJS"):
        start_cluster()


def test_the_registry_starts_and_resets_without_a_warning():
    command = ["odradek", "up", "--ephemeral", "--faults", "--registry", "--nodes=1", "--json"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as up:
        subprocess.run(
            ["odradek", "fault", "reset", "--dir", json.loads(up.stdout.readline())["directory"]], check=True
        )
        assert up.communicate() == (b"", b"")
