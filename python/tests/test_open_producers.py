"""Applications keep one producer for the whole process, so test suites do too."""

import asyncio
import os
from contextlib import closing, contextmanager
from threading import Thread

from aiokafka import AIOKafkaProducer
from confluent_kafka import Producer

from kafka import KafkaProducer
from odradek import Topic, start_cluster

ROUNDS = 50 if os.environ.get("ODRADEK_TEST_FULL") == "1" else 4
PARTITIONS = 3
SECONDS_MAX = 60


@contextmanager
def confluent_kafka(cluster):
    producer = Producer(cluster.librdkafka)

    def send(topic, partition, value):
        producer.produce(topic, value, partition=partition)
        assert producer.flush(SECONDS_MAX) == 0

    yield send


@contextmanager
def kafka_python(cluster):
    with closing(KafkaProducer(**cluster.kafka_python)) as producer:
        yield lambda topic, partition, value: producer.send(topic, value, partition=partition).get(SECONDS_MAX)


@contextmanager
def aiokafka(cluster):
    loop = asyncio.new_event_loop()
    Thread(target=loop.run_forever, daemon=True).start()

    def wait(work):
        return asyncio.run_coroutine_threadsafe(work, loop).result(SECONDS_MAX)

    async def start():
        producer = AIOKafkaProducer(**cluster.aiokafka)
        await producer.start()
        return producer

    producer = wait(start())
    yield lambda topic, partition, value: wait(producer.send_and_wait(topic, value, partition=partition))
    wait(producer.stop())
    loop.call_soon_threadsafe(loop.stop)


def expect_delivery(cluster, senders, label):
    for topic, partitions in (("declared", PARTITIONS), ("automatic", 1)):
        sent = {(partition, f"{label} {name}") for name in senders for partition in range(partitions)}
        for name, send in senders.items():
            for partition in range(partitions):
                send(topic, partition, f"{label} {name}".encode())
        # With acks=1, the last record may not be readable yet.
        last = cluster.consume(topic, count=len(sent) * (2 if label == "after" else 1))
        assert {(record.partition, record.value) for record in [*last, *cluster.consume(topic)]} >= sent


def test_producers_deliver_through_faults_and_resets():
    with (
        start_cluster(topics=[Topic("declared", partitions=PARTITIONS)]) as cluster,
        confluent_kafka(cluster) as first,
        kafka_python(cluster) as second,
        aiokafka(cluster) as third,
    ):
        senders = {"confluent-kafka": first, "kafka-python": second, "aiokafka": third}
        for number in range(ROUNDS):
            expect_delivery(cluster, senders, "before")
            fault = cluster.kill if number % 2 else cluster.stop
            fault(cluster.leader_of("automatic"))
            cluster.wait_until_healthy()
            expect_delivery(cluster, senders, "after")
            cluster.reset()
            assert cluster.consume("declared") == []
