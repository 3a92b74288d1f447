"""Runs librdkafka's producers and group consumers. client-process.ts describes the input and output."""
import os
import sys
import time
from threading import Thread

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition


class Application:
    def __init__(self, name, topic, group, *pairs):
        self.name, self.topic = name, topic
        settings = dict(zip(pairs[::2], pairs[1::2]))
        self.producer = Producer({**settings, "acks": "all", "enable.idempotence": True})
        settings.update({"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": group != "-"})
        self.consumer = Consumer(settings)
        if group == "-":
            self.consumer.assign([TopicPartition(topic, 0)])
        else:
            self.consumer.subscribe([topic])
        for loop in (self.deliver, self.consume):
            Thread(target=loop, daemon=True).start()

    def send(self, partition, value):
        try:
            self.producer.produce(
                self.topic, value, partition=int(partition), on_delivery=lambda *result: self.report("write", *result)
            )
        except KafkaException as error:
            self.report("write", error, None)

    def deliver(self):
        while True:
            self.producer.poll(1)

    def consume(self):
        while True:
            message = self.consumer.poll(1)
            if message is not None:
                self.report("read", message.error(), message)

    def report(self, step, error, message):
        # One system call for each line, so that the threads' lines do not mix.
        if error is None:
            os.write(1, f"{step} {self.name} {message.value().decode()} {time.time() * 1000}\n".encode())
        else:
            os.write(2, f"{self.name}: {error}\n".encode())


applications = {}
for line in sys.stdin:
    command, name, *words = line.split()
    if command == "open":
        applications[name] = Application(name, *words)
    else:
        applications[name].send(*words)
os._exit(0)
