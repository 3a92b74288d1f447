import { z } from "zod";
import { throwIfFailed } from "../../../admin/admin.ts";
import { frequentKeys } from "../../../admin/applications/frequent-keys.ts";
import { alterConfigs } from "../../../admin/configs.ts";
import { protectedAmong, protectionSupport } from "../../../admin/protection.ts";
import { createTopic } from "../../../admin/topics.ts";
import { must } from "../../../lib/assert.ts";
import type { ConsoleContext } from "../../server/context.ts";
import { NO_INPUT, route } from "../../server/route.ts";
import { topicSettings } from "../../views/settings.ts";
import { topicActivity } from "../../views/topic-activity.ts";
import { purgeTopic, topicSummaries, topicUsages, topicView, type SampleSource } from "../../views/topics.ts";
import { services } from "../cluster/services.ts";
import {
  identifier,
  partitionNumber,
  PARTITIONS_MAX,
  settingChanges,
  settingName,
  settings,
  topicName,
} from "./schemas.ts";
import { surveyHarm, type TopicChange } from "../../../admin/harm.ts";

const PURGE_TIMEOUT_MS = 15_000;

const named = z.object({ topic: topicName });
const partitionCount = z.int().min(1).max(PARTITIONS_MAX);

function monitored(context: ConsoleContext): SampleSource {
  return async () => (await context.shared(services).monitor.observe()).sample;
}

const harmInput = named.extend({
  partition: partitionNumber.optional(),
  setting: settingName.optional(),
  value: identifier.optional(),
});

function changeOf({ topic, partition, setting, value }: z.infer<typeof harmInput>): TopicChange {
  if (setting !== undefined) {
    const edit =
      value === undefined
        ? { set: new Map<string, string>(), unset: [setting] }
        : { set: new Map([[setting, value]]), unset: [] };
    return { kind: "configs", topic, ...edit };
  }
  return partition === undefined
    ? { kind: "delete", topic }
    : { kind: "trim", topic, starts: new Map([[partition, Infinity]]) };
}

export const topicRoutes = {
  "GET /topics": route({
    changes: false,
    summary: "Lists all topics with their health, and counts the live brokers.",
    input: NO_INPUT,
    handle: (_input, context) => topicSummaries(context.admin, monitored(context)),
  }),
  "GET /topic-usage": route({
    changes: false,
    summary:
      "Each topic's number of records and the size of all its replicas, null if unknown, and whether it is protected.",
    input: NO_INPUT,
    handle: async (_input, { admin }) => ({ topics: await topicUsages(admin) }),
  }),
  "POST /topics": route({
    changes: true,
    summary: "Creates a topic. Omitted numbers default to the broker's settings.",
    input: named.extend({
      partitions: partitionCount.optional(),
      replicationFactor: z.int().min(1).max(32_767).optional(),
      settings: settings.default({}),
    }),
    handle: async ({ topic: name, partitions, replicationFactor, settings: configs }, { admin }) => {
      const topic = { name, partitions, replicationFactor, configs: new Map(Object.entries(configs)) };
      await createTopic(admin.cluster, topic, { ifNotExists: false });
    },
  }),
  "GET /topics/:topic": route({
    changes: false,
    summary: "A topic's partitions, with leader, offsets and each replica's state and size.",
    input: named,
    handle: ({ topic }, context) => topicView(context.admin, topic, monitored(context)),
  }),
  "GET /topics/:topic/activity": route({
    changes: false,
    summary:
      "A topic's findings, its write rate, each partition's share of the recent writes, and the latest refusals.",
    input: named,
    handle: ({ topic }, { admin }) => topicActivity(admin, topic),
  }),
  "GET /topics/:topic/keys": route({
    changes: false,
    summary: "The most frequent keys among a partition's newest records.",
    input: named.extend({ partition: partitionNumber }),
    handle: (at, { admin }) => frequentKeys(admin.client, at),
  }),
  "GET /topics/:topic/harm": route({
    changes: false,
    summary: "What is lost if the topic or `partition` is emptied, or if `setting` gets `value` or is unset.",
    input: harmInput,
    handle: async (input, { admin }) => must((await surveyHarm(admin, [changeOf(input)]))[0], "the change's harm"),
  }),
  "GET /topics/:topic/protection": route({
    changes: false,
    summary: "Whether the brokers protect a topic. To change that, set `odradek.protected`.",
    input: named,
    handle: async ({ topic }, { admin }) => ({
      isProtected: (await protectedAmong(admin.cluster, [topic])).has(topic),
    }),
  }),
  "GET /topic-protection": route({
    changes: false,
    summary: "Whether the protection of topics is `enforced`, `ignored`, `unsupported` or `unknown` in this cluster.",
    input: NO_INPUT,
    handle: async (_input, { admin }) => ({ support: await protectionSupport(admin.cluster) }),
  }),
  "DELETE /topics/:topic": route({
    changes: true,
    summary: "Deletes a topic.",
    input: named,
    handle: async ({ topic }, { admin }) => {
      throwIfFailed(must((await admin.cluster.deleteTopics([topic])).get(topic), `the result for topic ${topic}`));
    },
  }),
  "GET /topics/:topic/settings": route({
    changes: false,
    summary: "A topic's settings and their sources. Sensitive values are null.",
    input: named,
    handle: async ({ topic }, { admin }) => ({ settings: await topicSettings(admin, topic) }),
  }),
  "POST /topics/:topic/settings": route({
    changes: true,
    summary: "Sets and unsets settings of a topic, all or none.",
    input: named.extend(settingChanges),
    handle: async ({ topic: name, set, unset }, context) => {
      await alterConfigs(context.admin.cluster, { type: "topic", name }, { set: new Map(Object.entries(set)), unset });
      context.shared(services).checkup.forget();
    },
  }),
  "POST /topics/:topic/partitions": route({
    changes: true,
    summary: "Raises a topic's number of partitions to `count`.",
    input: named.extend({ count: partitionCount }),
    handle: async (input, { admin }) => {
      throwIfFailed(await admin.cluster.createPartitions(input));
    },
  }),
  "POST /topics/:topic/purge": route({
    changes: true,
    summary: "Deletes all records of a topic, or of one partition.",
    input: named.extend({ partition: partitionNumber.optional() }),
    handle: async (input, { admin }) => {
      await purgeTopic(admin, input, PURGE_TIMEOUT_MS);
    },
  }),
};
