"""A producer that reports the outcome of every record.

Usage: producer-history.py <host:port,...> <topic> <partitions> <pause in ms> <idempotent|plain> [property=value]...

Writes 0, 1, 2, ... to every partition until its input ends, then flushes. Prints
`ack <partition> <n> <offset>` or `failed <partition> <n> <error>` for each delivery report, and `fatal <error>`
if it cannot continue.

It sends one record per partition at a time. Otherwise a new leader may refuse one request and see the next, and
answer OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then duplicates what the old leader had stored, or, before 2.3,
fails fatally (its pull request 4438).
"""

import select
import sys
import time

from confluent_kafka import KafkaException, Producer

BOOTSTRAP, TOPIC, PARTITIONS, PAUSE_MS, KIND, *PROPERTIES = sys.argv[1:]
under_way = [0] * int(PARTITIONS)


def delivered(error, message):
    partition, n = message.value().split(b" ")[:2]
    said = "ack" if error is None else "failed"
    under_way[int(partition)] -= 1
    print(said, partition.decode(), n.decode(), message.offset() if error is None else error.str(), flush=True)


producer = Producer({
    "bootstrap.servers": BOOTSTRAP,
    "enable.idempotence": KIND == "idempotent",
    "acks": "all",
    "max.in.flight": 1,
    "linger.ms": 5,
    # Well below the segment size.
    "batch.size": 32768,
    # The delivery timeout exceeds any fault. The request timeout is below the time for which a lagging
    # follower stays in the ISR.
    "message.timeout.ms": 120000,
    "request.timeout.ms": 3000,
    "reconnect.backoff.max.ms": 500,
    **dict(one.split("=", 1) for one in PROPERTIES),
})
following = [0] * int(PARTITIONS)
try:
    while not select.select([sys.stdin], [], [], 0)[0]:
        for partition, n in enumerate(following):
            if under_way[partition] == 0:
                value = b"%d %d %s" % (partition, n, b"x" * (n * 37 % 1000))
                under_way[partition] += 1
                following[partition] += 1
                producer.produce(TOPIC, value, partition=partition, on_delivery=delivered)
        producer.poll(0)
        time.sleep(int(PAUSE_MS) / 1000)
    left = producer.flush(60)
    if left > 0:
        print("failed: no answer for", left, "records", flush=True)
except KafkaException as error:
    print("fatal", error, flush=True)
