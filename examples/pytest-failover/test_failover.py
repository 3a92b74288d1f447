import pytest
from confluent_kafka import Consumer, Producer


@pytest.fixture
def producer(odradek_cluster):
    odradek_cluster.create_topic("orders")
    return Producer({**odradek_cluster.librdkafka, "enable.idempotence": True})


def send(producer, value):
    errors = []
    producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None]


def read(cluster, count):
    config = {**cluster.librdkafka, "group.id": "readers", "auto.offset.reset": "earliest"}
    consumer = Consumer(config)
    try:
        consumer.subscribe(["orders"])
        return [message.value() for message in consumer.consume(count, timeout=60)]
    finally:
        consumer.close()


def test_no_order_is_lost_when_the_leader_is_killed(odradek_cluster, producer):
    send(producer, b"before")

    leader = odradek_cluster.leader_of("orders")
    odradek_cluster.kill(leader)
    send(producer, b"after")
    assert odradek_cluster.leader_of("orders") != leader

    odradek_cluster.start(leader)
    odradek_cluster.wait_until_healthy()
    assert read(odradek_cluster, 2) == [b"before", b"after"]


def test_the_producer_retries_a_refused_write(odradek_cluster, producer):
    with odradek_cluster.inject("Produce", error="NOT_ENOUGH_REPLICAS", times=2) as injection:
        send(producer, b"retried")

    assert injection.count == 2
    assert read(odradek_cluster, 1) == [b"retried"]
