/** What a user would write instead of `odradek produce --subject`. Arguments: BROKER TOPIC SCHEMA_ID, and lines on stdin. */
import process from "node:process";
import { createInterface } from "node:readline";
import avsc from "avsc";
import { Kafka, logLevel, type Message } from "kafkajs";
import { HEADERS, ORDER_SCHEMA } from "./order-schema.ts";

const BATCH_RECORDS = 1000;

const [broker = "", topic = "", schemaId] = process.argv.slice(2);
const type = avsc.Type.forSchema(JSON.parse(ORDER_SCHEMA) as avsc.Schema);
const framing = Buffer.alloc(5);
framing.writeInt32BE(Number(schemaId), 1);

const producer = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING }).producer();
await producer.connect();
const messages: Message[] = [];
for await (const line of createInterface({ input: process.stdin })) {
  const [key = "", json = ""] = line.split("\t");
  messages.push({ key, value: Buffer.concat([framing, type.toBuffer(JSON.parse(json))]), headers: HEADERS });
  if (messages.length === BATCH_RECORDS) await producer.send({ topic, messages: messages.splice(0) });
}
if (messages.length > 0) await producer.send({ topic, messages });
await producer.disconnect();
