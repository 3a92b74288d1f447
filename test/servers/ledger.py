"""ledger.py PROPERTIES NAME: copies each payment to debits and to credits exactly once, until SIGTERM. Any error ends it."""
import signal
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

with open(sys.argv[1]) as file:
    config = dict(line.strip().split("=", 1) for line in file)
name = sys.argv[2]
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

producer = Producer({**config, "transactional.id": name})
producer.init_transactions()
consumer = Consumer({**config, "group.id": name, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
consumer.assign([TopicPartition("payments", 0)])
while not stopping.is_set():
    payment = consumer.poll(0.1)
    if payment is None:
        continue
    if payment.error():
        raise KafkaException(payment.error())
    producer.begin_transaction()
    for topic in ("debits", "credits"):
        producer.produce(topic, payment.value(), name, partition=0)
        producer.flush()
        time.sleep(0.05)
    position = TopicPartition("payments", 0, payment.offset() + 1)
    producer.send_offsets_to_transaction([position], consumer.consumer_group_metadata())
    producer.commit_transaction()
    print("committed", flush=True)
consumer.close()
