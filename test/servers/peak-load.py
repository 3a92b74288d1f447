"""peak-load.py BOOTSTRAP TOPIC PARTITIONS FILE

Writes small acks=all batches as fast as the cluster takes them, until SIGTERM. FILE gets a line PARTITION OFFSET VALUE for
each acknowledged record. Prints "pass" each time that every partition has acknowledged another one.
"""
import signal
import sys
import time

from confluent_kafka import Producer

PRODUCERS = 12
UNACKNOWLEDGED_PER_PARTITION = 10
SECONDS_MAX = 1800

bootstrap, topic, partitions, path = sys.argv[1], sys.argv[2], range(int(sys.argv[3])), sys.argv[4]
settings = {
    "bootstrap.servers": bootstrap,
    "acks": "all",
    # With larger batches, this process would be the limit instead of the brokers.
    "batch.num.messages": 2,
    "message.timeout.ms": 0,
    # As docs/develop/applications.md recommends.
    "topic.metadata.refresh.interval.ms": 1000,
    "metadata.max.age.ms": 900000,
    "socket.timeout.ms": 10000,
    "log_level": 2,
}
producers = [Producer(settings) for _ in range(PRODUCERS)]
# Each partition has its own allowance, so one without a leader does not take the load off the others.
due = list(partitions) * UNACKNOWLEDGED_PER_PARTITION
awaited = set(partitions)
signals = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))


def on_delivery(error, record):
    if error is not None:
        sys.exit(f"A write to partition {record.partition()} failed: {error}")
    acknowledged.write(f"{record.partition()} {record.offset()} {record.value().decode()}\n")
    due.append(record.partition())
    awaited.discard(record.partition())
    if not awaited:
        awaited.update(partitions)
        print("pass", flush=True)


with open(path, "w") as acknowledged:
    sent, deadline = 0, time.monotonic() + SECONDS_MAX
    while not signals and time.monotonic() < deadline:
        while due:
            partition = due.pop()
            sent += 1
            producers[partition * PRODUCERS // len(partitions)].produce(topic, str(sent), partition=partition, on_delivery=on_delivery)
        time.sleep(0.01)
        for producer in producers:
            producer.poll(0)
