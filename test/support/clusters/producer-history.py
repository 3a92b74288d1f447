"""A producer that reports the outcome of every record.

Usage: producer-history.py <host:port,...> <topic> <partitions> <pause in ms> <requests in flight>
<idempotent|plain> [property=value]...

Writes 0, 1, 2, ... to every partition until SIGTERM, then flushes. Prints `ack <partition> <n> <offset>` or
`failed <partition> <n> <error>` for each delivery report, and `fatal <error>` if it cannot continue.

A plain producer, or one limited to a single request in flight, sends one record per partition at a time.
Otherwise librdkafka sends later records to a new leader while it still waits for the dead one, and after
OUT_OF_ORDER_SEQUENCE_NUMBER it duplicates what the dead leader had stored.
"""

import signal
import sys
import time

from confluent_kafka import KafkaException, Producer

BOOTSTRAP, TOPIC, PARTITIONS, PAUSE_MS, IN_FLIGHT, KIND, *PROPERTIES = sys.argv[1:]
PARTITION_MAX = 600 if KIND == "idempotent" and IN_FLIGHT != "1" else 1
STOPPING = []
under_way = [0] * int(PARTITIONS)


def delivered(error, message):
    partition, n = message.value().split(b" ")[:2]
    said = "ack" if error is None else "failed"
    under_way[int(partition)] -= 1
    print(said, partition.decode(), n.decode(), message.offset() if error is None else error.str(), flush=True)


signal.signal(signal.SIGTERM, lambda _signal, _frame: STOPPING.append(True))
producer = Producer({
    "bootstrap.servers": BOOTSTRAP,
    "enable.idempotence": KIND == "idempotent",
    "acks": "all",
    "max.in.flight": int(IN_FLIGHT),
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
    while not STOPPING:
        for partition, n in enumerate(following):
            if under_way[partition] < PARTITION_MAX:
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
