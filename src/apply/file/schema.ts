import { z } from "zod";
import { topicKeys } from "../../kafka/config/topic-config.ts";
import { scramMechanisms } from "../../kafka/security/sasl/mechanism.ts";
import { ITERATIONS_MAX, ITERATIONS_MIN } from "../../kafka/security/sasl/scram-credential.ts";
import { isToolConfig } from "../topic-configs.ts";

/** The shape of the file. Every scalar arrives as the text that was written, so `meta` tells editors its type. */

const PARTITIONS_MAX = 1_000_000;
const REPLICAS_MAX = 32_767;
const SCALAR = ["string", "number", "boolean"];

function text(expected: string): z.ZodString {
  return z.string({ error: `expected ${expected}` }).meta({ type: SCALAR });
}

function integer(min: number, max: number): z.ZodType<number, string> {
  const error = `expected a whole number from ${min} to ${max}`;
  return z
    .string({ error })
    .refine((value) => /^\d+$/.test(value) && Number(value) >= min && Number(value) <= max, { error })
    .meta({ type: "integer", minimum: min, maximum: max })
    .transform(Number);
}

function flag(description: string): z.ZodOptional<z.ZodType<boolean, string>> {
  const error = "expected true or false";
  return z
    .string({ error })
    .refine((value) => /^(?:true|false)$/i.test(value), { error })
    .meta({ type: "boolean", description })
    .transform((value) => value.toLowerCase() === "true")
    .optional();
}

function oneOrMore(expected: string): z.ZodOptional<z.ZodType<string[], string | string[]>> {
  const error = `expected ${expected}, or a list of them`;
  return z
    .union([text(expected), z.array(text(expected)).min(1, { error })], { error })
    .transform((value) => [value].flat())
    .optional();
}

function section<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape, z.core.$strict> {
  const keys = Object.keys(shape).join(", ");
  return z.strictObject(shape, {
    error: ({ code }) => (code === "unrecognized_keys" ? keys : `expected indented lines with the keys ${keys}`),
  });
}

function named<Value extends z.ZodType>(what: string, value: Value): z.ZodRecord<z.ZodString, Value> {
  return z.record(z.string(), value, { error: `expected indented lines that begin with ${what} and a colon` });
}

function list<Item extends z.ZodType>(item: Item): z.ZodArray<Item> {
  return z.array(item, { error: "expected a list, whose entries begin with a hyphen" });
}

const knownConfigs = Object.entries(topicKeys)
  .filter(([key]) => !isToolConfig(key))
  .map(([key, { doc }]) => [key, { description: doc }] as const);

const topic = section({
  partitions: integer(1, PARTITIONS_MAX).optional(),
  replicationFactor: integer(1, REPLICAS_MAX).optional(),
  protected: flag("Whether the brokers refuse to delete the topic or its records. True for a new topic."),
  config: named("a config's name", z.union([text("a value"), z.array(text("a value"))], { error: "expected a value" }))
    .meta({ properties: Object.fromEntries(knownConfigs) })
    .nullish(),
});

const user = section({
  passwordVariable: text("the name of an environment variable").optional(),
  passwordFile: text("a path").optional(),
  mechanisms: list(z.enum(scramMechanisms, { error: `expected ${scramMechanisms.join(" or ")}` }))
    .min(1, { error: "expected at least one mechanism" })
    .optional(),
  iterations: integer(ITERATIONS_MIN, ITERATIONS_MAX).optional(),
});

const acl = section({
  principal: oneOrMore("a user"),
  producer: flag("What a producer needs on the topics and transactional IDs"),
  idempotent: flag("With producer: also IdempotentWrite, which Apache's brokers before Kafka 2.8 require"),
  consumer: flag("What a consumer needs on the topics and groups"),
  operation: oneOrMore("an operation"),
  topic: oneOrMore("a topic"),
  group: oneOrMore("a group"),
  transactionalId: oneOrMore("a transactional ID"),
  delegationToken: oneOrMore("a token's ID"),
  cluster: flag("The ACL is on the cluster"),
  prefix: flag("The names are prefixes"),
  host: oneOrMore("an IP address"),
  deny: flag("The ACL denies, which overrides those that allow"),
});

const quota = section({
  user: text("a user").optional(),
  defaultUser: flag("Each user that has no quota of its own"),
  clientId: text("a client ID").optional(),
  defaultClientId: flag("Each client ID that has no quota of its own"),
  ip: text("an IP address").optional(),
  defaultIp: flag("Each address that has no quota of its own"),
  producer_byte_rate: text("bytes per second, such as 10M").optional(),
  consumer_byte_rate: text("bytes per second, such as 10M").optional(),
  request_percentage: text("a number").optional(),
  controller_mutation_rate: text("a number").optional(),
  connection_creation_rate: text("a number").optional(),
});

export const fileSchema = section({
  owns: oneOrMore("a prefix of names"),
  topics: named("a topic's name", topic.nullish()).nullish(),
  users: named("a user's name", user.nullish()).nullish(),
  acls: list(acl).nullish(),
  quotas: list(quota).nullish(),
});

export type TopicEntry = z.output<typeof topic>;
export type UserEntry = z.output<typeof user>;
export type AclEntry = z.output<typeof acl>;
export type QuotaEntry = z.output<typeof quota>;

export function jsonSchema(): string {
  return JSON.stringify(z.toJSONSchema(fileSchema, { io: "input", target: "draft-7" }), undefined, 2);
}
