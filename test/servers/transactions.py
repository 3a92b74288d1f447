"""transactions.py PROPERTIES TOPIC: commits 30 records to each of two partitions, with aborted ones between and after them."""
import sys

from confluent_kafka import Producer

with open(sys.argv[1]) as file:
    config = dict(line.strip().split("=", 1) for line in file)
producer = Producer({**config, "transactional.id": "checkout"})
producer.init_transactions()
for batch in range(6):
    commits = batch % 2 == 0
    producer.begin_transaction()
    for index in range(20):
        producer.produce(sys.argv[2], f"{'paid' if commits else 'aborted'}-{batch}-{index}", partition=index % 2)
    producer.flush()
    if commits:
        producer.commit_transaction()
    else:
        producer.abort_transaction()
