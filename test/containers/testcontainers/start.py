"""Takes an image, and "kraft" or "zookeeper". Prints the bootstrap address, and leaves the container running."""
import sys

from testcontainers.kafka import KafkaContainer

image, mode = sys.argv[1:]
kafka = KafkaContainer(image)
if mode == "kraft":
    kafka.with_kraft()
print(kafka.start().get_bootstrap_server())
