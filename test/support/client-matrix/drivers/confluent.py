"""The client matrix's driver for confluent-kafka.

Usage: confluent.py <create|produce|consume|committed> <options as JSON>

`produce` reads one {"key", "value"} JSON object per line. `consume` prints one JSON object per event until
SIGTERM.
"""

import json
import signal
import sys
import time

# The directory of a release from PyPI, which is used instead of Debian's.
sys.path[:0] = json.loads(sys.argv[2]).get("packages", [])

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

COMMAND, OPTIONS = sys.argv[1], json.loads(sys.argv[2])
BOOTSTRAP = {"bootstrap.servers": OPTIONS["bootstrap"], "client.id": "confluent"}
TIMEOUT_S = 25
COMMIT_S = 0.2


def tell(event, **fields):
    print(json.dumps({"event": event, **fields}, separators=(",", ":")), flush=True)


def create():
    topic = NewTopic(OPTIONS["topic"], num_partitions=OPTIONS["partitions"], replication_factor=OPTIONS["replicas"])
    admin = AdminClient(BOOTSTRAP)
    for made in admin.create_topics([topic], operation_timeout=TIMEOUT_S).values():
        made.result(TIMEOUT_S)


def produce():
    failures = []
    producer = Producer({**BOOTSTRAP, "acks": "all", "compression.type": OPTIONS["codec"], "linger.ms": 20,
                         "request.timeout.ms": 5000, "reconnect.backoff.max.ms": 500})
    for line in sys.stdin:
        message = json.loads(line)
        producer.produce(OPTIONS["topic"], message["value"], message["key"],
                         on_delivery=lambda error, _message: error and failures.append(error.str()))
    left = producer.flush(TIMEOUT_S)
    if left or failures:
        sys.exit("%d without an answer, failed: %s" % (left, failures[:3]))


def consume():
    stopping = []
    signal.signal(signal.SIGTERM, lambda _signal, _frame: stopping.append(True))

    def committed(error, partitions):
        if error is None:
            tell("committed", offsets={p.partition: p.offset for p in partitions if p.offset >= 0})

    # By default it has many commits in flight, and retries them in any order after losing the coordinator,
    # so an older offset can overwrite a newer one.
    one_by_one = OPTIONS.get("commitsOneByOne", False)

    def commit():
        try:
            consumer.commit(asynchronous=False)
        except KafkaException:
            # There was nothing to commit, or the next commit covers it.
            pass

    def revoked(_consumer, partitions):
        if one_by_one:
            commit()
        tell("revoked", partitions=[p.partition for p in partitions])

    instance = {"group.instance.id": OPTIONS["instanceId"]} if "instanceId" in OPTIONS else {}
    cooperative = OPTIONS.get("cooperative", False)
    protocol = {"partition.assignment.strategy": "cooperative-sticky" if cooperative else "range,roundrobin",
                "session.timeout.ms": 120000 if instance else 6000, "heartbeat.interval.ms": 500}
    if OPTIONS.get("consumerProtocol"):
        cooperative, protocol = True, {"group.protocol": "consumer"}
    consumer = Consumer({
        **BOOTSTRAP, **instance, **protocol,
        "group.id": OPTIONS["group"], "auto.offset.reset": "earliest",
        "enable.auto.commit": not one_by_one, "auto.commit.interval.ms": int(COMMIT_S * 1000),
        "on_commit": committed,
        # librdkafka 2.0.2 may queue FindCoordinator on the coordinator's connection that it has just given up.
        # The request is never sent, and commits wait until it times out.
        "socket.timeout.ms": 10000,
        # The log says when close() has left the group.
        "debug": "consumer",
    })
    consumer.subscribe(
        [OPTIONS["topic"]],
        on_assign=lambda _consumer, partitions: tell("added" if cooperative else "assigned", partitions=[p.partition for p in partitions]),
        on_revoke=revoked,
    )
    committed_at = time.monotonic()
    while not stopping:
        # Commit before polling again, so that an unreported message is never committed.
        if one_by_one and time.monotonic() - committed_at > COMMIT_S:
            commit()
            committed_at = time.monotonic()
        message = consumer.poll(0.1)
        if message is None:
            continue
        if message.error():
            tell("error", message=str(message.error()))
            continue
        key = message.key()
        tell("record", partition=message.partition(), offset=message.offset(), key=key and key.decode(), value=message.value().decode())
    consumer.close()


def committed():
    consumer = Consumer({**BOOTSTRAP, "group.id": OPTIONS["group"]})
    partitions = [TopicPartition(OPTIONS["topic"], p) for p in range(OPTIONS["partitions"])]
    print(json.dumps({p.partition: p.offset for p in consumer.committed(partitions, TIMEOUT_S) if p.offset >= 0}))
    consumer.close()


{"create": create, "produce": produce, "consume": consume, "committed": committed}[COMMAND]()
