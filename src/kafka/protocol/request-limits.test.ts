import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { placeOf } from "../../codec/encoding.ts";
import { defaultOf, type Fields, type Type } from "../../codec/model.ts";
import { LIST_MAX, Reader } from "../../codec/reader.ts";
import type { Api } from "./api.ts";
import { apis } from "./apis.ts";
import { FEW_ITEMS, requestLimitsOf, type DistinctList } from "./request-limits.ts";

const PARTITIONS = 100_000;

/**
 * The largest request of each kind of client. The first list grows to PARTITIONS entries: a topic for each partition
 * is the layout with the most items. Other lists have the length given here, or one element.
 */
const REAL: readonly (readonly [sender: string, api: Api, list: string, lengths?: Record<string, number>])[] = [
  ["a producer", apis.produce, "topicData"],
  ["a producer", apis.metadata, "topics"],
  ["a transactional producer", apis.addPartitionsToTxn, "v3AndBelowTopics"],
  ["a transactional producer", apis.txnOffsetCommit, "topics"],
  ["a consumer or a follower", apis.fetch, "topics"],
  ["a consumer or a follower", apis.listOffsets, "topics"],
  ["a consumer or a follower", apis.offsetForLeaderEpoch, "topics"],
  ["a consumer", apis.offsetCommit, "topics"],
  ["a consumer", apis.offsetFetch, "topics"],
  ["a group's leader", apis.syncGroup, "assignments"],
  ["MirrorMaker", apis.createTopics, "topics", { assignments: 0, configs: 8 }],
  ["MirrorMaker", apis.createPartitions, "topics", { assignments: 0 }],
  ["MirrorMaker", apis.describeConfigs, "resources", { configurationKeys: 0 }],
  ["MirrorMaker", apis.alterConfigs, "resources", { configs: 8 }],
  ["MirrorMaker", apis.incrementalAlterConfigs, "resources", { configs: 8 }],
  ["MirrorMaker", apis.createAcls, "creations"],
  ["kafka-topics.sh", apis.deleteTopics, "topics"],
  ["kafka-topics.sh", apis.listPartitionReassignments, "topics"],
  ["kafka-reassign-partitions.sh", apis.alterPartitionReassignments, "topics", { replicas: 5 }],
  ["kafka-reassign-partitions.sh", apis.alterReplicaLogDirs, "dirs.topics"],
  ["kafka-log-dirs.sh", apis.describeLogDirs, "topics"],
  ["kafka-leader-election.sh", apis.electLeaders, "topicPartitions"],
  ["kafka-delete-records.sh", apis.deleteRecords, "topics"],
  ["kafka-transactions.sh", apis.describeProducers, "topics"],
  ["kafka-transactions.sh", apis.describeTransactions, "transactionalIds"],
  ["kafka-transactions.sh", apis.listTransactions, "producerIdFilters"],
  ["kafka-consumer-groups.sh", apis.findCoordinator, "coordinatorKeys"],
  ["kafka-consumer-groups.sh", apis.describeGroups, "groups"],
  ["kafka-consumer-groups.sh", apis.deleteGroups, "groupsNames"],
  ["kafka-consumer-groups.sh", apis.offsetDelete, "topics"],
  ["the controller", apis.updateMetadata, "topicStates", { isr: 5, replicas: 5, offlineReplicas: 4 }],
  [
    "the controller",
    apis.leaderAndIsr,
    "topicStates",
    { isr: 5, replicas: 10, addingReplicas: 5, removingReplicas: 5 },
  ],
  ["the controller", apis.stopReplica, "topicStates"],
  ["a leader", apis.alterIsr, "topics", { newIsr: 5 }],
  ["a transaction coordinator", apis.writeTxnMarkers, "markers"],
];

test.each(REAL.map((row) => [row[0], row[1].name, row] as const))(
  "what %s sends in %s for 100,000 partitions is within the limit",
  (_sender, _name, [, api, list, lengths = {}]) => {
    const { itemsMax, brokerItemsMax = itemsMax } = requestLimitsOf(api);
    const path = list.split(".");
    const root = api.request.fields[path[0] ?? ""];
    const version = Math.min(api.request.versions.last, root?.versions.last ?? -1);
    const itemsOf = (count: number): number => {
      const valueOf = (type: Type): unknown =>
        type.kind === "struct" ? structOf(type.fields) : type.kind === "string" ? "n".repeat(249) : 0;
      const structOf = (fields: Fields, isRoot = false): Record<string, unknown> =>
        Object.fromEntries(
          Object.entries(fields).map(([name, field]) => {
            const { type } = field;
            if (placeOf(api.request, field, version) === "absent") return [name, defaultOf(field)];
            // Only a standby's follower sends it, for a limited number of partitions.
            if (name === "standbyMark") return [name, defaultOf(field)];
            if (type.kind !== "array") return [name, type.kind === "string" ? valueOf(type) : defaultOf(field)];
            const length = name === path.at(-1) ? count : (lengths[name] ?? (isRoot && name !== path[0] ? 0 : 1));
            return [name, Array.from({ length }, () => valueOf(type.element))];
          }),
        );
      const reader = new Reader(api.request.encode(structOf(api.request.fields, true), version));
      reader.restartLimited(0, brokerItemsMax);
      api.request.read(reader, version);
      expect(reader.bad).toBe(false);
      return reader.items;
    };
    const each = itemsOf(2) - itemsOf(1);
    expect(each).toBeGreaterThan(0);
    expect(itemsOf(0) + each * PARTITIONS).toBeLessThan(brokerItemsMax);
    expect(PARTITIONS).toBeLessThan(LIST_MAX);
  },
);

test("the distinct lists name fields that exist", () => {
  const check = (api: Api, fields: Fields, { field, keyOf, partitions, inner }: DistinctList): void => {
    const type = fields[field]?.type;
    if (type?.kind !== "array") throw new Error(`${api.name} has no list ${field}`);
    const { element } = type;
    expect(keyOf !== undefined, `${api.name} ${field}`).toBe(element.kind === "struct");
    if (element.kind !== "struct") return;
    const item = Object.fromEntries(Object.entries(element.fields).map(([name, one]) => [name, defaultOf(one)]));
    expect(String(keyOf?.(item)), `${api.name} ${field}`).not.toContain("undefined");
    for (const list of [partitions, inner]) if (list !== undefined) check(api, element.fields, list);
  };
  for (const api of Object.values(apis) as Api[])
    for (const list of requestLimitsOf(api).distinct ?? []) check(api, api.request.fields, list);
});

test("the manual states each API's limit", () => {
  const stated = new Map<string, number>();
  const page = readFileSync(new URL("../../../docs/reference/limits.md", import.meta.url), "utf8");
  for (const [, figure = "", names = ""] of page.matchAll(/^\| ([\d,]+)(?: from brokers)? \| (.*) \|$/gm))
    for (const name of names.split(", ")) stated.set(name, Number(figure.replaceAll(",", "")));
  for (const api of Object.values(apis) as Api[]) {
    const { itemsMax, brokerItemsMax = itemsMax } = requestLimitsOf(api);
    expect([api.name, stated.get(api.name) ?? FEW_ITEMS]).toEqual([api.name, brokerItemsMax]);
  }
});
