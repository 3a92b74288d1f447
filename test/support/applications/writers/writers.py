"""Writes to the topics of application-writes.test.ts until it is killed. The argument is the bootstrap address."""

import contextlib
import itertools
import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import KafkaException, Producer


def producer(name: str, settings: dict[str, str] | None = None) -> Producer:
    return Producer({"bootstrap.servers": sys.argv[1], "client.id": f"librdkafka-{name}", **(settings or {})})


def repeat(pause: float, step: Callable[[int], None]) -> None:
    def loop() -> None:
        for count in itertools.count():
            with contextlib.suppress(KafkaException):
                step(count)
            time.sleep(pause)

    threading.Thread(target=loop).start()


def write(name: str, pause: float, size: int, key_of: Callable[[int], str | None] = lambda _: None) -> None:
    writer = producer(name)

    def step(count: int) -> None:
        writer.produce(f"librdkafka-{name}", "x" * size, key_of(count))
        writer.poll(0)

    repeat(pause, step)


instances: list[Producer] = []


def fence(_: int) -> None:
    instances.append(producer("fenced", {"transactional.id": "librdkafka-fenced"}))
    instances[-1].init_transactions()
    if len(instances) > 1:
        former = instances.pop(0)
        former.begin_transaction()
        former.produce("librdkafka-fenced", "x")
        former.commit_transaction()


write("hot", 0.025, 10, lambda count: "big-customer" if count % 8 else f"customer-{count}")
write("keyless", 0.025, 10)
for refused in ["large", "denied", "hidden", "missing", "short", "throttled"]:
    write(refused, 1, 5000)
repeat(2, fence)
print("writing", flush=True)
