import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { adminOf } from "../../src/admin/admin.ts";
import { retryDeadLetters } from "../../src/admin/dead-letters/retry.ts";
import { checkDeadLetterTopic } from "../../src/admin/dead-letters/topic.ts";
import { alterGroupConfigs, groupConfigs } from "../../src/admin/group-configs.ts";
import { recordsAt } from "../../src/admin/records-at.ts";
import { carryGroupsOver } from "../../src/run/deploy/kraft/groups/carry-over.ts";
import { saveGroupConfigs } from "../../src/run/deploy/kraft/groups/save-configs.ts";
import {
  createSavedGroups,
  readSavedGroups,
  SAVED_GROUPS_TOPIC,
  writeSavedGroup,
} from "../../src/run/deploy/kraft/groups/saved-groups.ts";
import { shareStateSettings } from "../../src/run/deploy/kraft/groups/state-topic.ts";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../src/kafka/client/admin/group-admin.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ShareConsumer } from "../../src/kafka/client/share/share-consumer.ts";
import { ShareGroupAdmin } from "../../src/kafka/client/admin/share-group-admin.ts";
import { encodeRecord } from "../../src/kafka/coordinators/group/group-records.ts";
import { shareGroupRecords, stateValue } from "../../src/kafka/coordinators/group/share/records.ts";
import type { StoredRecord } from "../../src/kafka/coordinators/group/types.ts";
import { GROUP_METADATA_TOPIC } from "../../src/kafka/protocol/internal-topics.ts";
import { must } from "../../src/lib/assert.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JVM_MS_MAX, NEWEST_KAFKA, startNewestKafka } from "../support/apache/newest-kafka.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { append, jobs, takeJobs } from "../support/clusters/queue.ts";
import { eventually, temporaryDirectory, type ServerProcess } from "../support/harness/processes.ts";

/** Deploy's last step on the way to Kafka 4, against one broker that lacks share.version, as a migrated one does. */

const classPath = (await apacheKafkaClassPath(NEWEST_KAFKA)) ?? "";
const SETTINGS = {
  "offsets.topic.num.partitions": 1,
  "offsets.topic.replication.factor": 1,
  "share.coordinator.state.topic.num.partitions": 1,
  "group.share.min.heartbeat.interval.ms": 500,
  "group.share.heartbeat.interval.ms": 500,
  ...shareStateSettings(1, new Map()),
};
/** The group has never fetched from partition 1, and does not know partition 2. */
const POSITIONS = [
  { topic: "jobs", partition: 0, startOffset: 2 },
  { topic: "jobs", partition: 1, startOffset: -1 },
];
const CONFIGS = {
  workers: { "share.auto.offset.reset": "earliest", "share.delivery.count.limit": "3" },
  mailers: { "errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true" },
  readers: { "consumer.session.timeout.ms": "50000" },
};

/** What our coordinator stores for a share group at those positions. */
function storedRecords(groupId: string) {
  const timestamp = Date.now();
  const state = {
    stateBatches: [],
    redeliveries: 0,
    dropped: 0,
    deadLetters: 0,
    epochStarts: [],
    stateEpoch: 7,
    leaderEpoch: 0,
  };
  const offsets = POSITIONS.map(({ startOffset, ...partition }): StoredRecord => {
    return {
      kind: "offset",
      groupId,
      ...partition,
      value: stateValue({ ...state, startOffset }, undefined, timestamp),
    };
  });
  const records = [...shareGroupRecords(groupId, [], timestamp), ...offsets];
  return records.map((record) => ({ ...must(encodeRecord(record), "record"), timestamp }));
}

describe.runIf(classPath !== "")("carrying groups over to Kafka 4", () => {
  const directory = temporaryDirectory();
  let server: ServerProcess;
  let client: KafkaClient;

  async function restart(): Promise<void> {
    await client?.close();
    await server?.stop();
    const format = ["--ignore-formatted", "--feature", "share.version=0"];
    const started = await startNewestKafka(classPath, directory.path, SETTINGS, undefined, format);
    server = started.server;
    // Only a client with this id may write to an internal topic.
    client = ownClient(started.bootstrap, "__admin_client");
  }

  beforeAll(async () => {
    await restart();
    await new ClusterAdmin(client).createTopic({ name: "jobs", partitions: 3, replicationFactor: 1 });
    for (const partition of [0, 1, 2]) await append(client, { topic: "jobs", partition }, jobs(3));
    await new GroupAdmin(client).resetOffsets("readers", [{ topic: "jobs", partition: 0, offset: 1 }]);
    await append(client, { topic: GROUP_METADATA_TOPIC, partition: 0 }, ["workers", "mailers"].flatMap(storedRecords));
    await restart();
  }, 2 * JVM_MS_MAX);

  afterAll(async () => {
    await client?.close();
    await server?.stop("SIGKILL");
    directory.remove();
  });

  function saveConfigs(configs: Record<string, Record<string, string>>): Promise<void> {
    const entries = Object.entries(configs).map(
      ([groupId, config]) => [groupId, new Map(Object.entries(config))] as const,
    );
    return saveGroupConfigs(client, new Map(entries));
  }

  async function configsOf(name: string) {
    const [result] = await new ClusterAdmin(client).describeConfigs([{ type: "group", name }], { synonyms: false });
    const own = result?.entries.filter(({ source }) => source === "DYNAMIC_GROUP_CONFIG") ?? [];
    return Object.fromEntries(own.map((entry) => [entry.name, entry.value]));
  }

  async function positionsOf(groupId: string) {
    return (await new ShareGroupAdmin(client).offsets(groupId)).toSorted((a, b) => a.partition - b.partition);
  }

  /** Returns the partitions and offsets that a worker receives. */
  async function take(groupId: string, count: number): Promise<string> {
    const records = await takeJobs(client, { groupId, topic: "jobs", count });
    return records
      .map(({ partition, offset }) => `${partition}:${offset}`)
      .toSorted()
      .join(" ");
  }

  /** Retries, as deploy does. */
  async function finish(): Promise<void> {
    await vi.waitFor(() => carryGroupsOver(client), { timeout: 30_000 });
    await eventually("the saved groups are gone", async () =>
      (await client.metadata(null)).topics.every(({ name }) => name !== SAVED_GROUPS_TOPIC),
    );
  }

  /** Cuts an attempt off when Kafka has carried out a request of this API. */
  async function interruptAfter(apiName: string): Promise<void> {
    const cut = client.fork(5000);
    const send = cut.send.bind(cut);
    cut.send = async (to, api, request, options) => {
      const response = await send(to, api, request, options);
      if (api.name === apiName) throw new Error("interrupted");
      return response;
    };
    await expect(carryGroupsOver(cut)).rejects.toThrow("interrupted");
    await cut.close();
  }

  test("a change of a group's configs shows what its dead-letter topic lacks", async () => {
    const admin = adminOf(client, 5000);
    const set = new Map([["errors.deadletterqueue.topic.name", "jobs"]]);
    expect(await checkDeadLetterTopic(admin, await alterGroupConfigs(admin, "new", { set, unset: [] }))).toEqual({
      topic: "jobs",
      obstacles: [{ kind: "featureOff" }, { kind: "prefix", prefix: "dlq." }, { kind: "notEnabled" }],
    });
  });

  test("keeps positions and configs, though it is interrupted after each kind of change", async () => {
    await saveConfigs({ abandoned: CONFIGS.readers });
    await saveConfigs(CONFIGS);
    for (const apiName of [
      "UpdateFeatures",
      "Produce",
      "DeleteGroups",
      "AlterShareGroupOffsets",
      "IncrementalAlterConfigs",
    ])
      await interruptAfter(apiName);
    await finish();
    await restart();
    for (const groupId of ["workers", "mailers"]) expect(await positionsOf(groupId)).toMatchObject(POSITIONS);
    for (const [groupId, configs] of Object.entries({ ...CONFIGS, abandoned: {} }))
      expect(await configsOf(groupId)).toEqual(configs);
    expect(await new GroupAdmin(client).offsets("readers")).toMatchObject([{ offset: 1 }]);
  });

  test("workers go on from the positions, and a repetition does not set them back", async () => {
    expect(await take("workers", 7)).toBe("0:2 1:0 1:1 1:2 2:0 2:1 2:2");
    expect(await take("mailers", 4)).toBe("0:2 2:0 2:1 2:2");
    await finish();
    expect((await positionsOf("workers")).map(({ lag }) => lag)).toEqual([0, 0, 0]);
  });

  test("a worker that joins too early or a refused config holds up only its own group, until that is fixed", async () => {
    await createSavedGroups(client);
    await writeSavedGroup(client, "early", { configs: {}, positions: POSITIONS });
    await writeSavedGroup(client, "refused", { configs: { "share.delivery.count.limit": "20" } });
    await writeSavedGroup(client, "fine", {
      configs: {},
      positions: [...POSITIONS, { topic: "deleted", partition: 0, startOffset: 1 }],
    });
    const workerClient = client.fork(5000);
    const worker = new ShareConsumer(workerClient, { groupId: "early", topics: ["jobs"] });
    await eventually("the worker has partitions", async () => {
      await worker.poll(100);
      return worker.assignment.length > 0;
    });
    expect(await worker.poll(1000)).toEqual([]);
    await expect(carryGroupsOver(client)).rejects.toThrow(
      /early.*stop its consumers.*configs of group refused.*INVALID_CONFIG/,
    );
    expect([...(await readSavedGroups(client)).keys()]).toEqual(["early", "refused"]);
    expect(await positionsOf("fine")).toMatchObject(POSITIONS);

    await worker.close();
    await workerClient.close();
    await new ClusterAdmin(client).alterConfigs({ type: "group", name: "refused" }, [
      { kind: "set", name: "share.delivery.count.limit", value: "10" },
    ]);
    await finish();
    expect(await take("early", 1)).toBe("0:2");
    expect(await configsOf("refused")).toEqual({ "share.delivery.count.limit": "10" });
  });

  test("Kafka writes dead letters with the carried configs, and their jobs can be queued again", async () => {
    const admin = adminOf(client, 5000);
    const configs = new Map([["errors.deadletterqueue.group.enable", "true"]]);
    await admin.cluster.createTopic({ name: "dlq.jobs", partitions: 1, replicationFactor: 1, configs });
    await expect
      .poll(async () => checkDeadLetterTopic(admin, await groupConfigs(admin, "mailers")), { timeout: 30_000 })
      .toMatchObject({ obstacles: [] });
    const job = {
      key: Buffer.from("k"),
      value: Buffer.from([0, 255]),
      headers: [{ key: "h", value: Buffer.from([128]) }],
    };
    await append(client, { topic: "jobs", partition: 0 }, [{ ...job, timestamp: Date.now() }]);
    const worker = new ShareConsumer(client, { groupId: "mailers", topics: ["jobs"] });
    for (const record of await worker.poll(30_000)) worker.acknowledge(record, "reject");
    await worker.close();
    await eventually(
      "the dead letter is written",
      async () => (await recordsAt(client, { topic: "dlq.jobs", partition: 0, offset: 0 })).next > 0,
    );
    await retryDeadLetters(admin, {
      group: "mailers",
      execute: true,
      timeoutMs: 30_000,
      onJob: () => undefined,
      onNotice: () => undefined,
    });
    expect(await takeJobs(client, { groupId: "mailers", topic: "jobs", count: 1 })).toMatchObject([
      { ...job, offset: 4 },
    ]);
  });
});
