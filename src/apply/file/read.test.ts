import { readFileSync } from "node:fs";
import { Validator } from "@cfworker/json-schema";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { formatSurvey, jsonSchema, parseDeclared } from "./text.ts";

const page = readFileSync(new URL("../../../docs/operate/apply.md", import.meta.url), "utf8");
const sample = /```yaml\n(.*?)```/s.exec(page)![1]!;

test("the manual's file is read with its units and roles", () => {
  const declared = parseDeclared(sample, "k.yaml");
  expect(declared).toMatchObject({
    owns: ["shop."],
    topics: [
      { name: "shop.orders", partitions: 6, configs: { "retention.ms": "2592000000", "max.message.bytes": "2097152" } },
      { name: "shop.scratch", isProtected: false, place: "k.yaml:10" },
    ],
    quotas: [{ entity: { user: "shop.api" }, values: { producer_byte_rate: 10_485_760 } }],
  });
  expect(declared.acls.map(({ acl }) => `${acl.operation} ${acl.resourceType} ${acl.patternType}`)).toEqual([
    "Write Topic Literal",
    "Describe Topic Literal",
    "Create Topic Literal",
    "Read Topic Prefixed",
    "Describe Topic Prefixed",
    "Read Group Prefixed",
  ]);
});

test("the JSON Schema accepts the manual's file, and refuses a mistake", () => {
  const validator = new Validator(JSON.parse(jsonSchema()), "7");
  expect(validator.validate(parse(sample)).errors).toEqual([]);
  expect(validator.validate(parse("topics:\n  t:\n")).errors).toEqual([]);
  for (const wrong of ["partitons: 6", "partitions: many"])
    expect(validator.validate(parse(sample.replace("partitions: 6", wrong))).valid).toBe(false);
});

test("hundreds of topics can share settings through an anchor", () => {
  const others = Array.from({ length: 300 }, (_, index) => `  t${index}: { <<: *usual, partitions: 2 }\n`);
  const { topics } = parseDeclared(`topics:\n  a: &usual { replicationFactor: 3 }\n${others.join("")}`, "k.yaml");
  expect(topics.at(-1)).toMatchObject({ name: "t299", partitions: 2, replicationFactor: 3 });
});

test("a config that only other brokers know is read as export writes it", () => {
  const own = { "tier.hotset.ms": "86400000", "tier.hotset.bytes": "1073741824", "tier.name": "7d" };
  const topics = [{ name: "t", partitions: 1, replicationFactor: 1, replicaCounts: [1], isProtected: false, own }];
  const { text } = formatSurvey({ topics, users: [], acls: [], quotas: [] }, "yaml");
  expect(parseDeclared(text, "k.yaml").topics[0].configs).toEqual(own);
});

test("a file that stands for too many ACLs is refused, whether in one entry or in many", () => {
  const names = (count) => Array.from({ length: count }, (_, index) => `n${index}`).join();
  const entry = (count) => `{ operation: Read, principal: [${names(count)}], topic: [${names(count)}] }`;
  const problemOf = (text) => parseDeclared(text, "k.yaml").problems[0].message;
  expect(problemOf(`acls: [${entry(2000)}]`)).toMatch(/:1: .*4000000 ACLs, and the limit is 100000/);
  expect(problemOf(`acls: [&a ${entry(200)}${", *a".repeat(200)}]`)).toMatch(/:1: .*more than 100000 ACLs/);
});

test.each([
  ["", /:1: the file is empty/],
  ["topics:\n  t:\n    partitons: 3", /:3: .*did you mean partitions/],
  ["topics:\n  t:\n    partitions: 1.000", /:3: .*whole number/],
  ["topics:\n  t:\n    protected: no", /:3: .*true or false/],
  ["topics:\n  t:\n    config:\n      retention.ms: 1M", /:4: .*duration such as/],
  ["topics:\n  t:\n    config:\n      retention.ms:", /:4: .*expected a value/],
  ["topics:\n  t:\n    config:\n      retension.ms: 1d", /:4: .*did you mean retention.ms/],
  ["topics:\n  t:\n    config:\n      odradek.protected: false", /:4: .*protected: true or false/],
  ["topics:\n  t:\n  t:", /:3: .*already set/],
  ["topics:\n  __consumer_offsets:", /:2: .*by itself/],
  ["owns: shop.*", /:1: .*expected prefixes/],
  ["users:\n  u:\n    password: hunter2", /:3: .*passwordVariable/],
  ["users:\n  u:\n    passwordVariable: hunter2", /:3: .*in capitals/],
  ["acls:\n  - principal: u\n    producer: true\n    topic: t\n    host:\n    # - 10.0.0.1", /:2: .*host has no value/],
  ["acls:\n  - { principal: u, operation: Read, topic: t, deny: }", /:2: .*deny has no value/],
  ['quotas:\n  - { user: "", clientId: c, request_percentage: 5 }', /:2: .*user has no value/],
  ["acls:\n  - { principal: u, consumer: true, topic: t }", /:2: .*consumer and group go together/],
  ["acls:\n  - { principal: CN=a,O=b, operation: Read, topic: t }", /:2: .*subject in quotes/],
  ["owns: shop.\u200b", /:1: .*invisible/],
  ["acls:\n  - { principal: u, operation: Raed, topic: t }", /:2: .*"Raed" is not one of/],
  ["quotas:\n  - { user: u, request_percentage: 5 }\n  - { user: u, request_percentage: 6 }", /:3: .*also at k.yaml:2/],
])("%j is refused with its line", (text, message) => {
  const { problems } = parseDeclared(text, "k.yaml");
  expect(problems[0].message).toMatch(message);
  expect(problems[0].message).not.toContain("hunter2");
});
