import pytest
from confluent_kafka import Consumer, Producer


@pytest.fixture
def producer(cluster):
    cluster.call("POST", "/topics", topic="orders")
    cluster.call("GET", "/faults/healthy")
    return Producer({"bootstrap.servers": cluster.bootstrap_servers, "enable.idempotence": True})


def send(producer, value):
    errors = []
    producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None]


def read(cluster, count):
    config = {"bootstrap.servers": cluster.bootstrap_servers, "group.id": "readers", "auto.offset.reset": "earliest"}
    consumer = Consumer(config)
    try:
        consumer.subscribe(["orders"])
        return [message.value() for message in consumer.consume(count, timeout=60)]
    finally:
        consumer.close()


def test_no_order_is_lost_when_the_leader_is_killed(cluster, producer):
    send(producer, b"before")

    leader = cluster.call("GET", "/faults/leader?topic=orders")["leader"]
    cluster.call("POST", f"/faults/nodes/{leader}/kill")
    send(producer, b"after")
    assert cluster.call("GET", "/faults/leader?topic=orders")["leader"] != leader

    cluster.call("POST", f"/faults/nodes/{leader}/start")
    cluster.call("GET", "/faults/healthy")
    assert read(cluster, 2) == [b"before", b"after"]


def test_the_producer_retries_a_refused_write(cluster, producer):
    injection = cluster.call("POST", "/faults/injections", api="Produce", error="NOT_ENOUGH_REPLICAS", times=2)
    send(producer, b"retried")

    assert cluster.call("DELETE", f"/faults/injections/{injection['id']}")["count"] == 2
    assert read(cluster, 1) == [b"retried"]
