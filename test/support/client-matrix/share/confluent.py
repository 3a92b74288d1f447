"""librdkafka's worker. worker.ts describes its arguments and output."""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


def verdict(message):
    kind = message.value().decode().split("-")[0]
    if kind == "bad":
        return AcknowledgeType.REJECT
    fails_this_time = kind == "flaky" and message.delivery_count() == 1
    return AcknowledgeType.RELEASE if kind == "poison" or fails_this_time else AcknowledgeType.ACCEPT


def report(event, message):
    print(event, message.value().decode(), message.delivery_count(), flush=True)


_, path, name = sys.argv
with open(path) as file:
    config = dict(line.strip().split("=", 1) for line in file)
consumer = ShareConsumer({**config, "group.id": name, "share.acknowledgement.mode": "explicit"})
consumer.subscribe([name])
while True:
    messages = list(consumer.poll(0.2))
    for message in messages:
        report("delivered", message)
        consumer.acknowledge(message, verdict(message))
    confirmed = {where.partition for where, error in consumer.commit_sync().items() if error is None}
    for message in messages:
        if verdict(message) == AcknowledgeType.ACCEPT and message.partition() in confirmed:
            report("confirmed", message)
