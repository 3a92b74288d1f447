import { aclsThroughBrokers, listAcls } from "../../src/admin/acls.ts";
import { deletePartitionRecords } from "../../src/admin/partitions.ts";
import { readSettings } from "../../src/disaster-recovery/backup/cluster-reads.ts";
import type { Configs } from "../../src/disaster-recovery/backup/topic-configs.ts";
import type { RestoreOptions } from "../../src/disaster-recovery/restore/select/selection.ts";
import type { WorldOptions } from "../../src/host/sim/options.ts";
import type { TopicDescription } from "../../src/kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { assert, must } from "../../src/lib/assert.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import { OffsetsSite } from "../keep-offsets/site.ts";
import { commit, create } from "../keep-offsets/story.ts";
import { kafkaClient } from "../kafka/transaction-clients.ts";

export const MISTAKES = ["trimmed", "recreated", "junk"] as const;
export const TOPIC = "t";
export const GROUP = "readers";

/** All that a restore of the topic might change, except its records. */
export interface Settings {
  readonly topic: TopicDescription;
  readonly configs: Configs;
  readonly groupOffsets: ReadonlyMap<number, number>;
  /** The other topics, their records and the ACLs. */
  readonly others: string;
}

export interface Mistake extends Settings {
  readonly options: Partial<RestoreOptions>;
  /** The values that the topic must have afterwards, and those that it must not have. */
  readonly good: readonly string[];
  readonly junk: readonly string[];
}

const SETTINGS = [
  "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
  "super.users=User:ANONYMOUS",
  "auto.create.topics.enable=true",
];
const REVOKED = {
  resourceType: "Topic",
  name: TOPIC,
  patternType: "Literal",
  principal: "User:intern",
  host: "*",
  operation: "Write",
  permission: "Allow",
} as const;
const PRODUCER_PAUSE_MS = 40;

export class MistakenSite extends OffsetsSite {
  constructor(size: number, seed: string, observers: Pick<WorldOptions, "print" | "onEvent">) {
    super(size, seed, observers, SETTINGS);
  }

  /** Since the backup, a config has been set, an ACL removed, and the group has moved on. */
  async makeMistake(kind: (typeof MISTAKES)[number]): Promise<Mistake> {
    const { world } = this;
    await this.start();
    const { client, cluster } = this.admin;
    const acls = aclsThroughBrokers(client);
    for (const name of [TOPIC, "other"]) await create(this, name, 2, { "flush.ms": "9999" });
    const good = await this.#write("old", 6);
    await commit(this, GROUP, TOPIC, 1);
    await world.settle(acls.add([REVOKED]));
    await this.backUp();
    await world.settle(acls.remove([REVOKED]));
    await world.settle(
      cluster.alterConfigs({ type: "topic", name: TOPIC }, [{ kind: "set", name: "retention.ms", value: "-1" }]),
    );
    if (kind === "trimmed")
      await world.settle(deletePartitionRecords(client, [{ topic: TOPIC, partition: 0, offset: 2 }], 5000));
    if (kind === "recreated") {
      await world.settle(cluster.deleteTopics([TOPIC]));
      await create(this, TOPIC);
    }
    good.push(...(await this.#write("new", 4)));
    await commit(this, GROUP, TOPIC, 3);
    const untilMs = client.host.clock.wallMs();
    await world.run({ forMs: 1000 });
    const junk = kind === "junk" ? await this.#write("junk", 4) : [];
    return {
      ...(await this.settings()),
      good,
      junk,
      options: { topics: [TOPIC], ...(kind === "junk" && { untilMs }) },
    };
  }

  async #write(prefix: string, count: number): Promise<string[]> {
    const values = Array.from({ length: count }, (_, index) => `${prefix}${index}`);
    for (const [index, value] of values.entries())
      assert(await this.world.settle(this.#send(this.admin.client, value, index)), "the topic takes a record");
    return values;
  }

  /** Like a producer, it asks for the topic if that is missing. Returns whether the record was acknowledged. */
  async #send(client: typeof this.admin.client, value: string, turn: number): Promise<boolean> {
    const { partitions } = must((await client.metadata([TOPIC], { create: true })).topics[0], "the topic");
    const at = partitions[turn % partitions.length];
    if (at === undefined || at.leaderId < 0) return false;
    const batch = buildBatch([
      { key: null, value: Buffer.from(value), timestamp: Math.floor(client.host.clock.wallMs()) },
    ]);
    const topicData = [{ name: TOPIC, partitionData: [{ index: at.partitionIndex, records: [batch] }] }];
    const { response } = await client.send(at.leaderId, produce, () => ({
      transactionalId: null,
      acks: -1,
      timeoutMs: 5000,
      topicData,
    }));
    return response.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE;
  }

  /** Returns the function that stops it, which returns the acknowledged values. */
  startProducer(): () => Promise<string[]> {
    const node = this.world.addNode("producer");
    const client = kafkaClient(this.cluster, node, "producer", 5000);
    const state = { isRunning: true, acknowledged: [] as string[] };
    const running = (async () => {
      for (let turn = 0; state.isRunning; turn++) {
        const value = `live${turn}`;
        if ((await this.#send(client, value, turn).catch(ignoreOperational)) === true) state.acknowledged.push(value);
        await client.pause(PRODUCER_PAUSE_MS);
      }
    })();
    return async () => {
      await this.world.run({ forMs: 500 });
      state.isRunning = false;
      await this.world.settle(running);
      return state.acknowledged;
    };
  }

  topics(): Promise<TopicDescription[]> {
    const { client, cluster } = this.admin;
    return this.world.settle(client.retry({ again: () => false }, () => cluster.topics({ internal: false })));
  }

  /** Whether another topic has its name, and no restore has reserved that. */
  async isReplaced(before: Settings): Promise<boolean> {
    const topics = await this.topics();
    return topics.length === 2 && topics.some(({ name, id }) => name === TOPIC && id !== before.topic.id);
  }

  async settings(): Promise<Settings> {
    const { world, admin } = this;
    const topics = await this.topics();
    const offsets = await world.settle(admin.groups.offsets(GROUP));
    const acls = await world.settle(listAcls(aclsThroughBrokers(admin.client), [{}]));
    const others = topics.filter(({ name }) => name !== TOPIC).map(({ name, id }) => `${name} ${id}`);
    return {
      topic: must(
        topics.find(({ name }) => name === TOPIC),
        "the topic",
      ),
      configs: must((await world.settle(readSettings(admin, [TOPIC]))).get(TOPIC), "its configs").overrides,
      groupOffsets: new Map(offsets.map(({ partition, offset }) => [partition, Number(offset)])),
      others: JSON.stringify([others, acls, await this.read("other")]),
    };
  }
}
