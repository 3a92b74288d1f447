import asyncio
import json
import shutil
from contextlib import closing

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from kafka import KafkaConsumer, KafkaProducer
from odradek import start_cluster

GROUP = {"group_id": "readers", "auto_offset_reset": "earliest"}


def with_confluent_kafka(cluster, value):
    producer = Producer({**cluster.librdkafka, "compression.type": "zstd"})
    producer.produce("orders", value)
    assert producer.flush(60) == 0
    with closing(Consumer({**cluster.librdkafka, "group.id": "readers", "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe(["orders"])
        return consumer.poll(60).value()


def with_kafka_python(cluster, value):
    with closing(KafkaProducer(**cluster.kafka_python)) as producer:
        producer.send("orders", value).get(60)
    with closing(KafkaConsumer("orders", **cluster.kafka_python, **GROUP, consumer_timeout_ms=60_000)) as consumer:
        return next(consumer).value


def with_aiokafka(cluster, value):
    async def round_trip():
        async with AIOKafkaProducer(**cluster.aiokafka) as producer:
            await producer.send_and_wait("orders", value)
        async with AIOKafkaConsumer("orders", **cluster.aiokafka, **GROUP) as consumer:
            return (await consumer.getone()).value

    return asyncio.run(asyncio.wait_for(round_trip(), 60))


CLIENTS = [with_confluent_kafka, with_kafka_python, with_aiokafka]


def test_needs_neither_nodejs_nor_java():
    assert [name for name in ("node", "npm", "java") if shutil.which(name)] == []


@pytest.mark.parametrize("round_trip", CLIENTS)
def test_a_group_continues_after_a_failover(odradek_cluster, round_trip):
    assert round_trip(odradek_cluster, b"before") == b"before"
    leader = odradek_cluster.leader_of("orders")
    odradek_cluster.kill(leader)
    odradek_cluster.wait_until_healthy()
    assert odradek_cluster.leader_of("orders") != leader
    assert round_trip(odradek_cluster, b"after") == b"after"
    assert [record.value for record in odradek_cluster.consume("orders")] == ["before", "after"]


def test_an_avro_record(odradek_cluster):
    schema = {"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}
    context = SerializationContext("orders", MessageField.VALUE)

    def registry():
        return SchemaRegistryClient({"url": odradek_cluster.registry_url})

    written = AvroSerializer(registry(), json.dumps(schema))({"item": "spool"}, context)
    assert AvroDeserializer(registry())(with_confluent_kafka(odradek_cluster, written), context) == {"item": "spool"}
    odradek_cluster.reset()
    assert registry().get_subjects() == []


def test_each_client_logs_in_to_a_secure_cluster():
    with start_cluster(nodes=1, secure=True, topics=["orders"]) as cluster:
        assert cluster.librdkafka["security.protocol"] == "SASL_SSL"
        for round_trip in CLIENTS:
            assert round_trip(cluster, b"secret") == b"secret"
            cluster.reset()
