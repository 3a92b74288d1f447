"""Usage: sick_consumer.py BOOTSTRAP TOPIC GROUP FAULT.

"slow" takes too long between polls, and "blocked" hangs at the record "poison".
"busy" is healthy, and takes 5 ms for a record.
"""

import sys
import time

from confluent_kafka import Consumer

bootstrap, topic, group, fault = sys.argv[1:]
settings = {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest"}
if fault == "slow":
    settings |= {"max.poll.interval.ms": "6000", "session.timeout.ms": "6000"}
consumer = Consumer(settings)
consumer.subscribe([topic])
while True:
    record = consumer.poll(0.5)
    if record is None or record.error():
        continue
    if fault == "slow":
        time.sleep(8)
    elif fault == "busy":
        time.sleep(0.005)
    elif record.value() == b"poison":
        time.sleep(3600)
