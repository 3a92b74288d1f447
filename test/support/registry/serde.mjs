// Usage: serde.mjs URL JOBS PREFIX, with the jobs of serde.py. PREFIX is where Confluent's client is installed.
import { createRequire } from "node:module";

const [url, jobs, prefix] = process.argv.slice(2);
const load = createRequire(`${prefix}/`);
const confluent = load("@confluentinc/schemaregistry");
const protobuf = load("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = load("@bufbuild/protobuf/wkt");
const client = new confluent.SchemaRegistryClient({ baseURLs: [url] });
const { VALUE } = confluent.SerdeType;

async function run({ type, topic, hex, value, files, schema, reference, referenced }) {
  const name = { AVRO: "Avro", JSON: "Json", PROTOBUF: "Protobuf" }[type];
  if (hex !== undefined) {
    const reader = new confluent[`${name}Deserializer`](client, VALUE, {});
    return reader.deserialize(topic, Buffer.from(hex, "hex"));
  }
  if (type === "PROTOBUF") {
    const order = protobuf
      .createFileRegistry(protobuf.fromJson(FileDescriptorSetSchema, { file: files }))
      .getMessage("Order");
    const registry = protobuf.createMutableRegistry(order);
    const writer = new confluent.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true, registry });
    return (await writer.serialize(topic, protobuf.fromJson(order, value))).toString("hex");
  }
  await client.register(reference.subject, { schemaType: type, schema: referenced });
  const useSchemaId = await client.register(`${topic}-value`, { schemaType: type, schema, references: [reference] });
  const writer = new confluent[`${name}Serializer`](client, VALUE, { useSchemaId });
  return (await writer.serialize(topic, value)).toString("hex");
}

const results = [];
for (const job of JSON.parse(jobs)) results.push(await run(job));
console.log(JSON.stringify(results));
