import { must } from "../../src/lib/assert.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import { GroupAdmin } from "../../src/kafka/client/admin/group-admin.ts";
import { commitOffsets, fetchOffsets } from "../../src/kafka/client/group-offsets.ts";
import { groupPartition } from "../../src/kafka/coordinators/group/group-core.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../../src/kafka/protocol/internal-topics.ts";
import { filesOfNode } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";
import { checkGroups } from "./check-groups.ts";
import { checkCoordinators, checkReplicas, uncompacted } from "./check-group-state.ts";
import { checkOffsets } from "./check-offsets.ts";
import { BROKER_PORT } from "./cluster-world.ts";
import { PROTOCOL_GROUP } from "./consumer-protocol-member.ts";
import { ProtocolWork, type ProtocolDraw, type ProtocolOutcome } from "./consumer-protocol-work.ts";
import { TRANSIENT_TOPIC, SHARED_PARTITIONS, SHARED_TOPIC, type GroupDraw } from "./group-draw.ts";
import { GroupHistory, TappedClient, type Owner } from "./group-history.ts";
import { GroupCoverage } from "./group-coverage.ts";
import { GroupAdminClient, SimpleCommitter } from "./group-clients.ts";
import { ConsumerGroup, ignoreRetriable, type Ledger } from "./group-workload.ts";
import { IdempotentProducer } from "./producers.ts";
import { clientSecurity } from "./security.ts";
import type { Harness } from "./harness.ts";
import { isOffsetsLog, storedLogs, type StoredLog } from "./stored-logs.ts";
import { ensureTopic, removeTopic } from "./topic-churn.ts";
import { COPIERS_GROUP } from "./transaction-workload.ts";

export type GroupsDraw = Omit<GroupDraw, "shape" | "world" | "kinds" | "plan" | "synced">;

export interface GroupsOutcome {
  readonly incidents: number;
  readonly commits: number;
  readonly read: number;
  readonly groupsDeleted: number;
  /** Partitions in OffsetFetch responses: those that were checked, and those from stale coordinators. */
  readonly offsets: { readonly checked: number; readonly outdated: number };
  /** Offsets partitions whose state in memory was compared with their log. */
  readonly comparisons: number;
  /** By API and error code. */
  readonly responseCounts: Readonly<Record<string, number>>;
  readonly coverage: Readonly<Record<string, number>>;
  readonly consumerProtocol: ProtocolOutcome | undefined;
}

const TIMEOUT_MS = 2500;
const RETRY_MS = 100;
const TRANSIENT_PARTITIONS = 2;
/** The time that an undisturbed group has to stabilize. */
const STABLE_MS_MAX = 30_000;

const SIMPLE = "simple";
const BRIEF = "brief";
export const GROUP_TOPICS: readonly string[] = [SHARED_TOPIC, GROUP_METADATA_TOPIC];
/** Log messages at which a coordinator may be killed. */
export const GROUP_AMBUSHES: readonly string[] = [
  "Rebalancing group",
  "Group started a new generation",
  "Loaded groups",
  "Unloaded groups",
  "Replaced static member",
  "Removed failed group member",
  "Group is empty",
  "Deleted group",
  "Compacted log",
];

/**
 * The consumer group workload, on its own topic. Besides the invariants of check-groups.ts, check-offsets.ts and
 * check-group-state.ts, these must hold after healing:
 * 1. Every group stabilizes in time, and then stays in its generation.
 * 2. Every group reads each acknowledged record at its acknowledged offset.
 * 3. Each group is listed once, by its coordinator, and ListGroups agrees with DescribeGroups.
 * 4. A group whose members have all left becomes empty.
 */
export class GroupsWork {
  readonly #harness: Harness;
  readonly #draw: GroupsDraw;
  readonly #history: GroupHistory;
  /** Each group's last generation without members, and whether an append has failed since. */
  readonly #emptied = new Map<unknown, { readonly generation: unknown; hasFailed: boolean }>();
  readonly #coverage = new GroupCoverage();
  readonly #consumerGroups: ConsumerGroup[];
  readonly #protocolGroup: ProtocolWork | undefined;
  readonly #committers: SimpleCommitter[];
  readonly #adminClient: GroupAdminClient;
  readonly #producers: IdempotentProducer[] = [];
  /** The highest leader epoch seen for each offsets partition. */
  readonly #epochs = new Map<number, number>();
  #clients = 0;
  #churning = true;
  #churned: Promise<void> | undefined;
  #woundDown: Promise<unknown> | undefined;
  #comparisons = 0;

  constructor(harness: Harness, drawn: GroupsDraw, protocolGroup?: ProtocolDraw) {
    this.#harness = harness;
    this.#draw = drawn;
    const { world } = harness;
    harness.logListeners.push((line) => this.#coverage.record(line));
    harness.logListeners.push(({ message, fields }) => {
      const emptied = this.#emptied.get(fields["group"]);
      if (message === "Failed to store group metadata" && emptied !== undefined) emptied.hasFailed = true;
      if (message === "Group is empty")
        this.#emptied.set(fields["group"], { generation: fields["generation"], hasFailed: false });
    });
    this.#history = new GroupHistory((group) => this.#ownerOf(group));
    this.#consumerGroups = [...drawn.consumerGroups, drawn.transientGroup].map((options, index) => {
      const node = harness.clientNode(index);
      return new ConsumerGroup(node.host, world.prng(`crew/${options.group}`), () => this.#tapped(node), {
        ...options,
        permanent: (topic) => topic === SHARED_TOPIC,
      });
    });
    this.#protocolGroup =
      protocolGroup && new ProtocolWork(harness, protocolGroup, () => this.#ownerOf(PROTOCOL_GROUP));
    const committer = (group: string, retentionMs?: number): SimpleCommitter => {
      const partitions = Array.from({ length: SHARED_PARTITIONS }, (_, partition) => ({
        topic: SHARED_TOPIC,
        partition,
      }));
      return new SimpleCommitter(this.#tapped(harness.clientNode(0)), world.prng(`committer/${group}`), {
        group,
        partitions,
        pauseMsMax: drawn.standalonePauseMsMax,
        retentionMs,
      });
    };
    this.#committers = [committer(SIMPLE), committer(BRIEF, drawn.retentionMs)];
    const { group } = drawn.transientGroup;
    this.#adminClient = new GroupAdminClient(this.#tapped(harness.clientNode(1)), world.prng("visitor"), {
      groups: [...drawn.consumerGroups.map((consumerGroup) => consumerGroup.group), group, SIMPLE, "nobody's"],
      mayBeDeleted: [group, BRIEF],
      deletableOffsets: [
        { topic: SHARED_TOPIC, partition: 0 },
        { topic: TRANSIENT_TOPIC, partition: 0 },
      ],
      pauseMsMax: drawn.standalonePauseMsMax * 2,
    });
  }

  async prepare(): Promise<void> {
    const { world, checkerNode, checkerClient } = this.#harness;
    await world.settle(
      ensureTopic(checkerClient, {
        name: SHARED_TOPIC,
        partitions: SHARED_PARTITIONS,
        replicas: 3,
        settings: { "min.insync.replicas": "2" },
      }),
    );
    const client = this.#tapped(checkerNode);
    for (const { options, ledger } of this.#consumerGroups.slice(0, -1))
      await world.settle(this.#commitFirstOffset(client, options.group, ledger));
    if (this.#protocolGroup !== undefined) await world.settle(this.#protocolGroup.prepare());
    await world.settle(client.close());
  }

  /** Commits a first offset. Otherwise the group would be deleted when empty, and its generations would restart. */
  async #commitFirstOffset(client: TappedClient, group: string, ledger: Ledger): Promise<void> {
    const offset = {
      topic: SHARED_TOPIC,
      partition: 0,
      offset: 0,
      metadata: String(ledger.nextNumber(partitionName(SHARED_TOPIC, 0))),
    };
    for (;;) {
      const codes = await ignoreRetriable(
        client,
        commitOffsets(client, group, [offset], { memberId: "", generation: -1 }),
      );
      if (codes?.every((code) => code === ErrorCode.NONE) === true) return;
      await client.pause(RETRY_MS);
    }
  }

  /** Fault targets: `leader` coordinates the group without members, and `coordinator` a group with members. */
  get leader(): number | undefined {
    return this.#ownerOf(SIMPLE)?.broker;
  }

  get coordinator(): number | undefined {
    return this.#ownerOf(must(this.#draw.consumerGroups[0], "consumer group").group)?.broker;
  }

  start(): void {
    for (let partition = 0; partition < SHARED_PARTITIONS; partition++) {
      const producer = new IdempotentProducer(this.#harness.client(this.#harness.clientNode(2)), {
        ...this.#draw.producers,
        name: `${partitionName(SHARED_TOPIC, partition)}/all`,
        topic: SHARED_TOPIC,
        partition,
      });
      this.#producers.push(producer);
      this.#harness.acknowledged.watchProducer(producer);
      producer.start();
    }
    for (const one of [...this.#consumerGroups, ...this.#committers, this.#adminClient]) one.start();
    this.#protocolGroup?.start();
    this.#churned = this.#churn();
    this.#churned.catch((error: unknown) => this.#harness.checkerNode.host.fail(error as Error));
  }

  /** Ends member and topic churn, once the current operations complete. */
  windDown(): void {
    this.#churning = false;
    this.#protocolGroup?.endIncidents();
    const calm = Promise.all(this.#consumerGroups.map((consumerGroup) => consumerGroup.endIncidents())).then(() =>
      must(this.#consumerGroups.at(-1), "transient group").leave(),
    );
    this.#woundDown = Promise.all([
      this.#churned,
      calm,
      ...[...this.#committers, this.#adminClient].map((one) => one.stop()),
    ]);
  }

  /** Invariants 1 to 4. Call after `windDown`. `meanwhile` runs while groups are watched for spurious rebalances. */
  async converge(meanwhile?: () => Promise<void>): Promise<void> {
    const { convergence } = this.#harness;
    const permanent = this.#consumerGroups.slice(0, -1);
    await convergence.within(
      "member and topic churn stops",
      must(this.#woundDown, "winding down"),
      () => "a group, a standalone client or the topic churn",
    );
    await convergence.within(
      "topics can be deleted",
      removeTopic(this.#harness.checkerClient, TRANSIENT_TOPIC),
      () => TRANSIENT_TOPIC,
    );
    await convergence.until(
      "groups become stable",
      () =>
        permanent.map((consumerGroup) => this.#instability(consumerGroup)).find((one) => one !== undefined) ??
        this.#protocolGroup?.instability(),
      STABLE_MS_MAX,
    );
    const epochs = this.#protocolGroup?.epochs;
    const generations = permanent.map((consumerGroup) =>
      consumerGroup.consumers.map(({ assignment }) => assignment?.generation).join(),
    );
    await convergence.within(
      "producers stop",
      Promise.all(this.#producers.map((one) => one.stop())),
      () => "a producer",
    );
    // Wait long enough for any leaked timer to fire.
    const timeouts = permanent.flatMap(({ options }) => [options.sessionTimeoutMs, options.rebalanceTimeoutMs]);
    const untilMs = this.#harness.world.nowMs + Math.max(...timeouts) + RETRY_MS;
    await meanwhile?.();
    await this.#harness.world.run({ untilMs });
    for (const [index, consumerGroup] of permanent.entries()) {
      const now = consumerGroup.consumers.map(({ assignment }) => assignment?.generation).join();
      if (now !== generations[index])
        throw new Violation(
          "an undisturbed group does not rebalance",
          `${consumerGroup.options.group} went from ${generations[index]} to ${now}`,
        );
    }
    if (this.#protocolGroup?.epochs !== epochs)
      throw new Violation(
        "an undisturbed group does not rebalance",
        `${PROTOCOL_GROUP} went from ${epochs} to ${this.#protocolGroup?.epochs}`,
      );
    await convergence.until("each group reads everything", () =>
      permanent.map((consumerGroup) => this.#unread(consumerGroup)).find((one) => one !== undefined),
    );
    // Departures reach the log only when the rebalance completes, and that waits for crashed members.
    const { group } = this.#draw.transientGroup;
    await convergence.until("an abandoned group becomes empty", () =>
      ["Empty", "Dead"].includes(this.#describe(group)?.state ?? "") ? undefined : group,
    );
    for (const consumerGroup of permanent) consumerGroup.stopCommitting();
    this.#protocolGroup?.stopCommitting();
    await this.#checkListings(permanent);
  }

  /** Once writes have stopped, compares coordinators with their logs. Then all members leave. */
  async leave(): Promise<void> {
    const { convergence, cluster } = this.#harness;
    const { brokers, brokerIds } = cluster;
    this.#comparisons = checkCoordinators(
      brokerIds.map((id) => ({
        broker: must(cluster.running(id), `broker ${id}`),
        logs: offsetsLogs(cluster.node(id)),
      })),
      (key, number) => this.#history.isUnknown(key, number) || this.#protocolGroup?.isUnknown(key, number) === true,
      (group, generation) => {
        const emptied = this.#emptied.get(group);
        return emptied?.generation === generation && emptied.hasFailed;
      },
    );
    checkReplicas(
      brokers.map((node) => offsetsLogs(node)),
      { deletionsMayBeMissed: this.#draw.shortTombstoneRetention },
    );
    await convergence.until("offsets logs are compacted", () =>
      uncompacted(
        brokers.map((node) => offsetsLogs(node)),
        this.#draw.segmentBytes,
      ),
    );
    await convergence.within(
      "members can leave their groups",
      Promise.all([...this.#consumerGroups.slice(0, -1), this.#protocolGroup].map(async (one) => one?.leave())),
      () => "a group",
    );
    await this.#clear();
  }

  /** Call after all brokers have stopped. */
  check(): GroupsOutcome {
    const { world, cluster } = this.#harness;
    checkReplicas(
      cluster.brokers.map((node) => offsetsLogs(node)),
      { deletionsMayBeMissed: this.#draw.shortTombstoneRetention },
    );
    const permanent = new Set([...this.#draw.consumerGroups.map(({ group }) => group), SIMPLE]);
    checkGroups(this.#history.seen, (group) => permanent.has(group));
    const offsets = checkOffsets(this.#history.seen, {
      mayExpire: (group) => group === BRIEF,
      mayBeDeleted: (name) => name.startsWith(TRANSIENT_TOPIC),
    });
    const commits =
      this.#consumerGroups.reduce((sum, consumerGroup) => sum + consumerGroup.commits, 0) +
      this.#committers.reduce((sum, committer) => sum + committer.commits, 0);
    world.mark(commits);
    return {
      incidents: this.#consumerGroups.reduce((sum, { incidents }) => sum + incidents, 0),
      commits,
      read: this.#consumerGroups.reduce(
        (sum, { ledger }) => sum + [...ledger.read.values()].reduce((total, values) => total + values.size, 0),
        0,
      ),
      groupsDeleted: this.#adminClient.deleted,
      offsets,
      comparisons: this.#comparisons,
      responseCounts: Object.fromEntries([...this.#history.responseCounts].toSorted(([a], [b]) => (a < b ? -1 : 1))),
      coverage: this.#coverage.seen,
      consumerProtocol: this.#protocolGroup?.outcome,
    };
  }

  /** Repeatedly creates and deletes the extra topic, which also keeps the client's idea of the controller current. */
  async #churn(): Promise<void> {
    const client = this.#harness.checkerClient;
    const isOver = (): boolean => !this.#churning;
    while (this.#churning) {
      await ensureTopic(client, { name: TRANSIENT_TOPIC, partitions: TRANSIENT_PARTITIONS, replicas: 3 }, isOver);
      await client.pause(client.draws.between(300, 2500));
      await removeTopic(client, TRANSIENT_TOPIC, isOver);
      await client.pause(client.draws.between(10, 600));
    }
  }

  /** Why the group is not stable yet, according to its members and its coordinator. */
  #instability({ options: { group, members }, consumers }: ConsumerGroup): string | undefined {
    if (consumers.length !== members) return `${group} has ${consumers.length} of ${members} processes`;
    const generations = new Set(consumers.map(({ assignment }) => assignment?.generation));
    if (generations.size > 1 || generations.has(undefined))
      return `members of ${group} are in the generations ${[...generations].join()}`;
    if (consumers.some(({ rejoins }) => rejoins)) return `a member of ${group} is about to join again`;
    const owned = consumers
      .flatMap(({ assignment }) => assignment?.partitions ?? [])
      .filter(({ topic }) => topic === SHARED_TOPIC);
    if (owned.length !== SHARED_PARTITIONS) return `members of ${group} own ${owned.length} partitions`;
    const described = this.#describe(group);
    return described?.state === "Stable" && described.members.length === members
      ? undefined
      : `${group} is ${described?.state} with ${described?.members.length} of ${members} members`;
  }

  /** The coordinator's view of the group. */
  #describe(group: string) {
    const owner = this.#ownerOf(group);
    return owner && this.#harness.cluster.running(owner.broker)?.groups.describe(group);
  }

  #unread({ ledger }: ConsumerGroup): string | undefined {
    for (const { options, acknowledged } of this.#producers) {
      const name = partitionName(options.topic, options.partition);
      const values = ledger.read.get(name);
      for (const [index, offset] of acknowledged) {
        if (offset < 0) continue;
        const value = values?.get(offset);
        if (value === undefined) return `${ledger.group} has not read ${options.name}:${index} at ${offset} of ${name}`;
        if (value !== `${options.name}:${index}`)
          throw new Violation(
            "a group reads the acknowledged records",
            `${ledger.group} read ${value} at ${offset} of ${name}, where ${options.name}:${index} was acknowledged`,
          );
      }
    }
    return undefined;
  }

  /** Invariant 3. Also fetches each group's final offsets, for `checkOffsets`. */
  async #checkListings(consumerGroups: readonly ConsumerGroup[]): Promise<void> {
    const client = this.#tapped(this.#harness.checkerNode);
    const admin = new GroupAdmin(client);
    const listed = await this.#harness.world.settle(admin.list());
    const described = await this.#harness.world.settle(admin.describe(listed.map(({ groupId }) => groupId)));
    for (const [index, { groupId, state, coordinator, protocolType }] of listed.entries()) {
      const same = must(described[index], groupId);
      if (same.groupState !== state || same.protocolType !== protocolType)
        throw new Violation(
          "ListGroups agrees with DescribeGroups",
          `${groupId} is listed as ${state} ${protocolType}, and described as ${same.groupState} ${same.protocolType}`,
        );
      const owner = this.#ownerOf(groupId)?.broker;
      if (owner !== coordinator)
        throw new Violation(
          "a coordinator lists its groups",
          `${groupId} is listed by broker ${coordinator}, and coordinated by ${owner}`,
        );
    }
    const names = listed.map(({ groupId }) => groupId);
    if (new Set(names).size !== names.length) throw new Violation("a group has one coordinator", names.join());
    for (const { options } of consumerGroups)
      if (!names.includes(options.group))
        throw new Violation("every group is listed", `${options.group} is not among ${names.join()}`);
    // These groups' commits are not in the history.
    for (const group of [...names.filter((name) => name !== COPIERS_GROUP && name !== PROTOCOL_GROUP), SIMPLE, BRIEF])
      await this.#harness.world.settle(fetchOffsets(client, group, null));
    await this.#harness.world.settle(client.close());
  }

  /**
   * Removes static members, which send no LeaveGroup, and expiring offsets, so that nothing is appended at shutdown.
   */
  async #clear(): Promise<void> {
    const client = this.#tapped(this.#harness.checkerNode);
    const admin = new GroupAdmin(client);
    for (const { options, instanceIds } of this.#consumerGroups.slice(0, -1)) {
      if (instanceIds.length > 0) await this.#harness.world.settle(admin.removeMembers(options.group, instanceIds));
    }
    await this.#harness.world.settle(admin.delete([BRIEF]));
    await this.#harness.world.settle(client.close());
    await this.#harness.convergence.until("groups become empty", () => {
      for (const { id } of this.#harness.convergence.running) {
        for (const group of this.#harness.cluster.running(id)?.groups.core.groups() ?? []) {
          const { state } = group;
          if (state !== "Empty" || group.offsets.isEmpty) return `${group.id} is ${state}`;
        }
      }
      return undefined;
    });
  }

  #tapped(node: SimNode): TappedClient {
    this.#clients += 1;
    const name = `${node.name}-${this.#clients}`;
    const bootstrap = this.#harness.cluster.brokers.map((broker) => ({ host: broker.name, port: BROKER_PORT }));
    return new TappedClient(
      {
        host: node.host,
        bootstrap,
        clientId: name,
        requestTimeoutMs: TIMEOUT_MS,
        random: this.#harness.world.prng(`client/${name}`),
        security: clientSecurity(this.#harness.cluster.shape),
      },
      this.#history,
    );
  }

  #partitionOf(group: string): number {
    return groupPartition(group, this.#draw.offsetsPartitions);
  }

  /** The leader of the group's offsets partition, unless a higher leader epoch than its own has been seen. */
  #ownerOf(group: string): Owner | undefined {
    const wanted = this.#partitionOf(group);
    let owner: Owner | undefined;
    for (const { id, partitions } of this.#harness.convergence.running) {
      for (const { topic, partition, isLeader, leaderEpoch } of partitions) {
        if (topic === GROUP_METADATA_TOPIC && partition === wanted && isLeader && leaderEpoch > (owner?.epoch ?? -1))
          owner = {
            broker: id,
            epoch: leaderEpoch,
            loaded: must(this.#harness.cluster.running(id), "broker").groups.core.ownedPartitions.includes(wanted),
          };
      }
    }
    const latest = Math.max(owner?.epoch ?? -1, this.#epochs.get(wanted) ?? -1);
    this.#epochs.set(wanted, latest);
    return owner?.epoch === latest ? owner : undefined;
  }
}

function offsetsLogs(node: SimNode): Map<string, StoredLog> {
  return storedLogs(filesOfNode(node), isOffsetsLog);
}
