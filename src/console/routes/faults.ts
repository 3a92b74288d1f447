import { z } from "zod";
import { OperationalError } from "../../lib/error.ts";
import type { ConsoleContext } from "../server/context.ts";
import {
  NODE_FAULTS,
  type ConsumeRequest,
  type EncodedRecord,
  type FaultControl,
  type InjectionRequest,
  type TopicRequest,
} from "../server/fault-control.ts";
import { NO_INPUT, route, type Routes } from "../server/route.ts";
import { brokerId } from "./cluster/inputs.ts";
import { partitionNumber, topicName } from "./data/schemas.ts";

const WAIT_MS = 30_000;
const WAIT_MS_MAX = 240_000;

const name = z.string().max(249);
const waitMs = z.int().min(1).max(WAIT_MS_MAX).default(WAIT_MS);
const data = z.base64().nullable();
const record = z.strictObject({
  key: data.default(null),
  value: data,
  headers: z.record(z.string(), data).default({}),
  partition: partitionNumber.optional(),
  timestamp: z.int().optional(),
});

function faultsOf({ faults }: ConsoleContext): FaultControl {
  if (faults !== undefined) return faults;
  throw new OperationalError("ERR_FAULTS_DISABLED", "faults are disabled: start the cluster with odradek up --faults");
}

const emptyResult = (): object => ({});

export const faultRoutes = {
  "GET /faults": route({
    summary: "Each node's state, and the injections with their counts. All fault routes need `odradek up --faults`.",
    changes: false,
    input: NO_INPUT,
    handle: (_input, context) => faultsOf(context).report(),
  }),
  "POST /faults/nodes/:id/:action": route({
    summary: "Kills, stops, starts, pauses, resumes or isolates a node, and responds when that is done.",
    changes: true,
    input: z.object({ id: brokerId, action: z.enum(NODE_FAULTS) }),
    handle: ({ id, action }, context) => faultsOf(context).node(action, id).then(emptyResult),
  }),
  "POST /faults/heal": route({
    summary: "Ends every isolation.",
    changes: true,
    input: NO_INPUT,
    handle: (_input, context) => faultsOf(context).heal().then(emptyResult),
  }),
  "POST /faults/injections": route({
    summary: "Makes clients' requests fail, slow down or lose their connection. Returns the injection's `id`.",
    changes: true,
    input: z.object({
      api: name,
      error: z.union([name, z.int()]).optional(),
      disconnect: z.boolean().optional(),
      delayMs: z.int().optional(),
      topic: topicName.optional(),
      times: z.int().optional(),
    }),
    handle: (input, context) => faultsOf(context).inject(input as InjectionRequest),
  }),
  "DELETE /faults/injections/:id": route({
    summary: "Removes an injection, and returns the `count` of requests that it has hit.",
    changes: true,
    input: z.object({ id: z.int().min(1) }),
    handle: ({ id }, context) => faultsOf(context).removeInjection(id),
  }),
  "POST /faults/reset": route({
    summary: "Ends all faults, starts all nodes, and deletes all transactions, groups and topics.",
    changes: true,
    input: NO_INPUT,
    handle: (_input, context) => faultsOf(context).reset().then(emptyResult),
  }),
  "GET /faults/leader": route({
    summary: "The node that is a partition's `leader`. Waits for a failover that is due.",
    changes: false,
    input: z.object({ topic: topicName, partition: partitionNumber.default(0) }),
    handle: async ({ topic, partition }, context) => ({ leader: await faultsOf(context).leaderOf(topic, partition) }),
  }),
  "GET /faults/healthy": route({
    summary: "Waits until the nodes without a fault lead all partitions and make up their ISRs.",
    changes: false,
    input: z.object({ timeoutMs: waitMs }),
    handle: ({ timeoutMs }, context) => faultsOf(context).waitUntilHealthy(timeoutMs).then(emptyResult),
  }),
  "POST /faults/topics": route({
    summary: "Creates a topic, and responds when every broker without a fault knows its leaders.",
    changes: true,
    input: z.object({
      name,
      partitions: z.int().optional(),
      replicationFactor: z.int().optional(),
      config: z.record(name, z.union([z.string(), z.number(), z.boolean()])).optional(),
    }),
    handle: (input, context) =>
      faultsOf(context)
        .createTopic(input as TopicRequest)
        .then(emptyResult),
  }),
  "POST /faults/records": route({
    summary: "Writes records, given in base64, also across a failover. Returns their `positions`.",
    changes: true,
    input: z.object({ topic: topicName, records: z.array(record) }),
    handle: async ({ topic, records }, context) => ({
      positions: await faultsOf(context).produce(topic, records as EncodedRecord[]),
    }),
  }),
  "GET /faults/records": route({
    summary: "All `records` of a topic, in base64. Waits until there are `count` of them.",
    changes: false,
    input: z.object({
      topic: topicName,
      count: z.int().optional(),
      partition: partitionNumber.optional(),
      readUncommitted: z.boolean().optional(),
      timeoutMs: waitMs,
    }),
    handle: async ({ topic, ...options }, context) => ({
      records: await faultsOf(context).consume(topic, options as ConsumeRequest),
    }),
  }),
  "GET /faults/logs": route({
    summary: "The last log lines of one node or of each, as `text`.",
    changes: false,
    input: z.object({ node: brokerId.optional() }),
    handle: async ({ node }, context) => ({ text: await faultsOf(context).logs(node ?? null) }),
  }),
} satisfies Routes;
