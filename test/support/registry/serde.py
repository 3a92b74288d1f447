"""Usage: serde.py URL JOBS. A job with `value` is serialized to hex, and one with `hex` is deserialized."""
import json
import sys

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

client = SchemaRegistryClient({"url": sys.argv[1]})


def order_class(files):
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(json_format.ParseDict(file, descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))


def run(job):
    kind, context = job["type"], SerializationContext(job["topic"], MessageField.VALUE)
    if "hex" in job:
        data = bytes.fromhex(job["hex"])
        if kind == "PROTOBUF":
            return json_format.MessageToDict(ProtobufDeserializer(order_class(job["files"]), {}, client)(data, context))
        reader = AvroDeserializer(client) if kind == "AVRO" else JSONDeserializer(None, schema_registry_client=client)
        return reader(data, context)
    if kind == "PROTOBUF":
        order = order_class(job["files"])
        return ProtobufSerializer(order, client)(json_format.ParseDict(job["value"], order()), context).hex()
    reference = job["reference"]
    client.register_schema(reference["subject"], Schema(job["referenced"], kind))
    schema = Schema(job["schema"], kind, [SchemaReference(**reference)])
    writer = AvroSerializer(client, schema) if kind == "AVRO" else JSONSerializer(schema, client)
    return writer(job["value"], context).hex()


print(json.dumps([run(job) for job in json.loads(sys.argv[2])]))
