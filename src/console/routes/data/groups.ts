import { z } from "zod";
import type { Admin } from "../../../admin/admin.ts";
import { alterGroupConfigs } from "../../../admin/group-configs.ts";
import type { ResetScenario } from "../../../admin/reset-plan.ts";
import { UsageError } from "../../../lib/error.ts";
import { route } from "../../server/route.ts";
import { groupActivity, groupUnread } from "../../views/group-activity.ts";
import { groupPage, type GroupPage, type GroupPageQuery } from "../../views/group-pages.ts";
import { applyReset, deleteGroup, groupDetail, groupLags, groupSummaries, previewReset } from "../../views/groups.ts";
import { executeRetry, previewRetry } from "../../views/job-retries.ts";
import { groupSettings } from "../../views/settings.ts";
import { zookeeperGroupDetail, zookeeperGroupPage } from "../../views/zookeeper-groups.ts";
import { identifier, offset, partitionNumber, PARTITIONS_MAX, settingChanges, topicName } from "./schemas.ts";

// A group's id is never part of a path, because it may be empty or "..".
const named = z.object({ group: identifier });
const paged = z.object({
  search: identifier.optional(),
  offset: z.int().min(0).optional(),
  limit: z.int().min(1).max(10_000).optional(),
});
const retry = named.extend({ allowUnverified: z.boolean().optional() });
const reset = named.extend({
  topic: topicName.optional(),
  partition: partitionNumber.optional(),
  to: z.enum(["earliest", "latest", "time", "offset", "shift"]),
  value: z.int().optional(),
});

function scenarioOf({ to, value, topic, partition }: z.output<typeof reset>): ResetScenario {
  if (partition !== undefined && topic === undefined) throw new UsageError("partition needs a topic");
  if (to === "earliest" || to === "latest") return { kind: `to-${to}` };
  if (value === undefined) throw new UsageError(`to=${to} needs a value`);
  if (to === "shift") return { kind: "shift-by", by: value };
  return to === "time" ? { kind: "to-time", time: Math.max(0, value) } : { kind: "to-offset", offset: value };
}

async function pageOf<Row>(
  admin: Admin,
  query: GroupPageQuery,
  rowsOf: (admin: Admin, groups: GroupPage["groups"]) => Promise<Row[]>,
): Promise<{ groups: Row[]; counts?: GroupPage["counts"] }> {
  const { groups, counts } = await groupPage(admin, query);
  return { groups: await rowsOf(admin, groups), ...(query.limit !== undefined && { counts }) };
}

export const groupRoutes = {
  "GET /groups": route({
    changes: false,
    summary:
      "Lists groups with their state and number of members. With `limit`, those with members come first, and `counts` is added.",
    input: paged,
    handle: (input, { admin }) => pageOf(admin, input, groupSummaries),
  }),
  "GET /group-lag": route({
    changes: false,
    summary:
      "Each group's lag, in total and by topic, and a share group's redeliveries and dropped jobs. " +
      "Null if unknown. `lagMax` is the most that it can be. Paged like `/api/groups`.",
    input: paged,
    handle: (input, { admin }) => pageOf(admin, input, groupLags),
  }),
  "GET /group": route({
    changes: false,
    summary:
      "A group's members, assignment, committed offsets and lag. A share group's `committed` is its start offset.",
    input: named,
    handle: ({ group }, { admin }) => groupDetail(admin, group),
  }),
  "GET /group/activity": route({
    changes: false,
    summary: "A group's findings, its last rebalances, and the partitions in which its offsets stand still.",
    input: named,
    handle: ({ group }, { admin }) => groupActivity(admin, group),
  }),
  "GET /group/unread": route({
    changes: false,
    summary: "The offset and age of a group's oldest unread record, in the partitions with the most lag.",
    input: named,
    handle: ({ group }, { admin }) => groupUnread(admin, group),
  }),
  "GET /zookeeper-groups": route({
    changes: false,
    summary: "Lists the groups that keep their offsets in ZooKeeper, with their number of members and lag.",
    input: paged.extend({ topic: topicName.optional() }),
    handle: (input, context) => zookeeperGroupPage(context, input),
  }),
  "GET /zookeeper-group": route({
    changes: false,
    summary: "Like `/api/group`, for a group in ZooKeeper.",
    input: named,
    handle: ({ group }, context) => zookeeperGroupDetail(context, group),
  }),
  "GET /group/settings": route({
    changes: false,
    summary: "A group's settings and their sources, and what keeps brokers from writing to its dead-letter topic.",
    input: named,
    handle: ({ group }, { admin }) => groupSettings(admin, group),
  }),
  "POST /group/settings": route({
    changes: true,
    summary: "Sets and unsets settings of a group, all or none.",
    input: named.extend(settingChanges),
    handle: async ({ group, set, unset }, { admin }) => {
      await alterGroupConfigs(admin, group, { set: new Map(Object.entries(set)), unset });
    },
  }),
  "GET /group/reset": route({
    changes: false,
    summary:
      "Computes new offsets and lags for a group, topic or partition. `value` is the time in ms, the offset or the shift.",
    input: reset,
    handle: async (input, { admin }) => ({ offsets: await previewReset(admin, input.group, input, scenarioOf(input)) }),
  }),
  "POST /group/reset": route({
    changes: true,
    summary: "Commits these offsets for a group that has no members.",
    input: named.extend({
      offsets: z
        .array(z.object({ topic: topicName, partition: partitionNumber, offset }))
        .min(1)
        .max(PARTITIONS_MAX),
    }),
    handle: async ({ group, offsets }, { admin }) => {
      await applyReset(admin, group, offsets);
    },
  }),
  "GET /group/retry": route({
    changes: false,
    summary: "Counts a share group's failed jobs that a retry would queue or skip, and lists the first 100 of each.",
    input: retry,
    handle: (choice, context) => previewRetry(context, choice),
  }),
  "POST /group/retry": route({
    changes: true,
    summary: "Queues a share group's failed jobs again, as `odradek groups retry` does. Check `skipped` in the result.",
    input: retry,
    handle: (choice, context) => executeRetry(context, choice),
  }),
  "POST /group/delete": route({
    changes: true,
    summary: "Deletes a group that has no members.",
    input: named,
    handle: async ({ group }, { admin }) => {
      await deleteGroup(admin, group);
    },
  }),
};
