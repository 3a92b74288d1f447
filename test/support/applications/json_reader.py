"""Arguments: BOOTSTRAP TOPIC COUNT strict|tolerant. Prints the first COUNT values of partition 0, with kafka-python."""
import json
import sys

from kafka import KafkaConsumer, TopicPartition

bootstrap, topic, count, mode = sys.argv[1:]


def tolerant(value):
    return None if len(value) == 6 and value.startswith(b"\0\0") else json.loads(value)


consumer = KafkaConsumer(
    bootstrap_servers=bootstrap,
    auto_offset_reset="earliest",
    value_deserializer=json.loads if mode == "strict" else tolerant,
)
consumer.assign([TopicPartition(topic, 0)])
values = (record.value for record in consumer if record.value is not None)
print(json.dumps([next(values) for _ in range(int(count))]))
