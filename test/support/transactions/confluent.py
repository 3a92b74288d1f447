"""confluent-kafka's driver. driver.ts describes the commands."""

import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

PARTITIONS = 3
TIMEOUT_S = 60
CONFIG = {"bootstrap.servers": sys.argv[1], "reconnect.backoff.max.ms": 500}
producers = {}


def consumer(group):
    own = {"group.id": group, "isolation.level": "read_committed", "enable.auto.commit": False, "fetch.wait.max.ms": 50}
    return Consumer({**CONFIG, **own})


def init(name, transactional_id):
    producers[name] = Producer({**CONFIG, "transactional.id": transactional_id, "transaction.timeout.ms": 300000})
    producers[name].init_transactions(TIMEOUT_S)


def begin(name):
    producers[name].begin_transaction()


def send(name, topic, value):
    outcomes = []
    # Without this the client learns of a new topic only at its next scan, which takes up to a second.
    producers[name].list_topics(topic, TIMEOUT_S)
    for partition in range(PARTITIONS):
        producers[name].produce(topic, value, partition=partition, on_delivery=lambda error, _: outcomes.append(error))
    producers[name].flush(TIMEOUT_S)
    if outcomes != [None] * PARTITIONS:
        raise KafkaException(outcomes)


def offset(name, group, topic, position):
    member = consumer(group)
    offsets = [TopicPartition(topic, 0, int(position))]
    producers[name].send_offsets_to_transaction(offsets, member.consumer_group_metadata(), TIMEOUT_S)
    member.close()


def commit(name):
    producers[name].commit_transaction(TIMEOUT_S)


def abort(name):
    producers[name].abort_transaction(TIMEOUT_S)


def close(name):
    del producers[name]


def committed(group, topic):
    member = consumer(group)
    [found] = member.committed([TopicPartition(topic, 0)], TIMEOUT_S)
    member.close()
    return str(max(found.offset, -1))


def read(topic, count):
    reader = consumer("reader")
    reader.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
    records, deadline = [], time.monotonic() + TIMEOUT_S
    while len(records) < int(count) and time.monotonic() < deadline:
        record = reader.poll(0.1)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        records.append(f"{record.partition()}:{record.value().decode()}")
    reader.close()
    return " ".join(records)


COMMANDS = {each.__name__: each for each in (init, begin, send, offset, commit, abort, close, committed, read)}
for line in sys.stdin:
    command, *words = line.split()
    try:
        print("ok", COMMANDS[command](*words) or "", flush=True)
    except (KafkaException, SystemError) as error:
        # A fatal error that is raised during a callback arrives as the cause of a SystemError.
        print("error", error.__cause__ or error, flush=True)
