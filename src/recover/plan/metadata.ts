import { LEADER_EPOCH_MARGIN } from "../../kafka/broker/lifecycle/generations.ts";
import { encodeClusterId, encodeProducerIdBlock } from "../../kafka/znodes/cluster.ts";
import { encodeGeneration } from "../../kafka/znodes/generation.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { must } from "../../lib/assert.ts";
import { counted } from "../../lib/text/wording.ts";
import { epochOf, zxid } from "../../zookeeper/protocol/ids.ts";
import { ascending, listing, nameOf } from "../elections.ts";
import type { NewZnode, Order, Plan, Situation } from "../orders.ts";
import { refusal, type BrokerReport, type BrokerSettings, type Metadata } from "../report.ts";
import { planAccess, planStaleAccess } from "./access.ts";
import { chooseSource, isOutvoted, rankSources, unlistedLogs, type Source } from "./source.ts";
import { newest, planTopics } from "./topics.ts";
import { acceptances, lostByRepairs } from "./waiting.ts";

/** Covers the elections of ZooKeeper leaders and of controllers that only the lost servers knew of. */
const EPOCH_MARGIN = 1000;
/**
 * A producer may hold an id that is on no disk. So new ids start at a multiple of the time, which is beyond what a
 * cluster can have handed out, even since an earlier recovery.
 */
const PRODUCER_IDS_PER_MS = 1000;
const PRODUCER_ID_MARGIN = 2 ** 24;

/** Plans ZooKeeper's new data: the best history that is left, if any, corrected from the brokers' disks. */
export function planMetadata(situation: Situation, clusterId: string): Plan {
  const { reports, roster, backup } = situation;
  const brokers = reports
    .flatMap(({ broker }) => (broker !== undefined && broker.id >= 0 ? broker : []))
    .toSorted((a, b) => a.id - b.id);
  const survivors = brokers.filter((one) =>
    one.clusterId === undefined ? one.logs.length > 0 : one.clusterId === clusterId,
  );
  const strangers = brokers.filter((one) => (one.clusterId ?? clusterId) !== clusterId);
  const { settings } = must(survivors[0], "a broker of the cluster");
  const ranked = rankSources(reports, survivors, settings.chroot);
  const source = chooseSource(ranked, clusterId);
  const target = source ?? ranked[0];
  if (target === undefined)
    throw refusal(
      "ZooKeeper does not serve this cluster, and no member's files were found. Name a member's config file with " +
        "--zookeeper-config, or add the reports of the members' servers with --with",
    );
  const metadata = source?.metadata;
  const hasMetadata = metadata?.clusterId === clusterId;
  const { voters } = target.member;
  const assigned = ascending(metadata?.partitions.flatMap(({ replicas }) => replicas) ?? []);
  requireAccounted(situation, voters, assigned);

  const present = roster ?? brokers.map(({ id }) => id);
  const all = ascending([...present, ...assigned, ...situation.lost]);
  const lost = all.filter((id) => !survivors.some((one) => one.id === id));
  const logs = survivors.flatMap((one) => one.logs);
  const lacksTopics = (one: Source): boolean => unlistedLogs(one, logs).some(({ isNewer }) => isNewer);
  const keepers = ranked.filter(
    (one) =>
      one.isCurrent &&
      !one.isStale &&
      one.metadata?.clusterId === clusterId &&
      one.history.damage === undefined &&
      !lacksTopics(one) &&
      voters.includes(one.member.id),
  );
  if (2 * keepers.length > voters.length && lost.length === 0 && !isOutvoted(reports, clusterId)) {
    const summary = "Nothing to recover: the brokers and a majority of ZooKeeper's members have their data.";
    return {
      kind: "nothing",
      summary,
      steps: [],
      losses: [],
      advice: [
        ...listing(
          "ZooKeeper does not list some logs, so the brokers will not serve them. Unless their topics were deleted, restore them with odradek set-aside after the start",
          "partition",
          [...new Set(unlistedLogs(must(keepers[0], "member"), logs).map(nameOf))],
        ),
        "The cluster is not running. Start it, or run odradek doctor.",
      ],
      orders: [],
    };
  }
  if (!hasMetadata && roster === undefined) requireEnoughBrokers(survivors, all);
  if ((backup?.manifest.clusterId ?? clusterId) !== clusterId)
    throw refusal(
      `the backup is of cluster ${backup?.manifest.clusterId}, and the disks are of ${clusterId}. Check --backup`,
    );

  // One epoch for all, since a transaction coordinator's must also exceed those in other partitions' markers.
  const leaderEpoch =
    highest([...logs.map(({ epoch }) => epoch), ...(metadata?.partitions ?? []).map((one) => one.leaderEpoch)]) +
    LEADER_EPOCH_MARGIN;
  const created = metadata?.created ?? newest(logs.map(({ identity }) => identity?.cluster));
  const isStale = target.isStale || lacksTopics(target) || target.history.damage !== undefined;
  const topics = planTopics({
    clusterCreated: created,
    clusterId,
    survivors,
    settings,
    metadata,
    isMetadataIncomplete: !hasMetadata || isStale,
    backup,
    present,
    future: roster ?? all,
    lost,
    hostOf: situation.hostOf,
    leaderEpoch,
  });
  const access = !hasMetadata
    ? planAccess(survivors, backup, topics.unknown)
    : isStale
      ? planStaleAccess(survivors, backup, topics.unknown, metadata.activeMs ?? 0)
      : undefined;
  const zxids = [
    ...ranked.map(({ history }) => history.zxid),
    ...logs.map(({ identity }) => Number.parseInt(identity?.topic ?? "0", 10)),
  ];
  const write: Order = {
    server: target.server,
    kind: "write-metadata",
    base: source && { name: source.history.name, zxid: source.history.zxid },
    epoch: epochOf(zxid(highest(zxids))) + EPOCH_MARGIN,
    chroot: settings.chroot,
    owners: ownersOf(survivors),
    znodes: [
      ...(hasMetadata ? [] : [{ path: paths.clusterId, data: encodeClusterId(clusterId).toString(), created }]),
      ...counters(survivors, metadata, situation.wallMs),
      ...topics.znodes,
      ...(access?.znodes ?? []),
    ],
    elections: topics.elections,
    controllerEpoch: (metadata?.controllerEpoch ?? 0) + EPOCH_MARGIN,
  };
  // A deploy starts all members together that have ever been in a quorum, even if it had no transaction.
  const others = ranked.filter(
    ({ isCurrent, server, history }) =>
      isCurrent &&
      server !== target.server &&
      (roster !== undefined || history.zxid > 0 || history.damage !== undefined),
  );
  const waiting = topics.elections.filter(({ replicas }) => replicas.some((id) => !present.includes(id)));
  const accepted = acceptances(reports, new Set(waiting.map(nameOf)));
  const ids = (some: readonly { readonly id: number }[]): string[] => ascending(some.map(({ id }) => id)).map(String);
  const disks = `the disks of broker ${ids(survivors).join(", ")}`;
  return {
    kind: hasMetadata ? "survivor" : "rebuild",
    summary:
      `The data of cluster ${clusterId} is ${hasMetadata && isStale ? "up to date " : ""}on ${keepers.length} of ${counted(voters.length, "ZooKeeper member")}, ` +
      `and on ${survivors.length} of ${counted(all.length, "broker")}.`,
    steps: [
      `Write ZooKeeper's data on member ${target.member.id}, from ${hasMetadata ? `its ${pathOf(target)} and ` : ""}${disks}. What it has now is kept as version-2.before-TIME.`,
      ...topics.steps,
      ...(access?.steps ?? []),
      ...listing(
        "Empty the other members, and keep their data in the same way",
        "member",
        ids(others.map(({ member }) => member)),
      ),
      ...listing("Set aside the logs of brokers that have joined another cluster", "broker", ids(strangers)),
    ],
    losses: [
      ...listing(
        "Whatever was in log directories that are now empty, so check that their disks are mounted",
        "path",
        brokers.flatMap(({ id, emptyDirectories }) => emptyDirectories.map((path) => `${path} on broker ${id}`)),
      ),
      ...listing(
        "ZooKeeper's data of other clusters, so check zookeeper.connect",
        "cluster",
        displaced(ranked, source, clusterId),
      ),
      ...topics.losses,
      ...lostByRepairs(accepted),
      ...(hasMetadata ? [lostChanges(target, isStale)] : []),
      ...(access?.losses ?? []),
      ...(backup?.manifest.problems ?? []).map((problem) => `The backup is incomplete: ${problem}`),
    ],
    advice: [...topics.advice, ...(access?.advice ?? [])],
    orders: [
      write,
      ...others.map(({ server }) => ({ server, kind: "empty-member" }) as const),
      ...strangers.map(
        (one) =>
          ({ server: reports.findIndex(({ broker }) => broker === one), kind: "join-cluster", clusterId }) as const,
      ),
      ...accepted,
    ],
  };
}

/** A server that is silent may have the newest data. */
function requireAccounted(
  { reports, lost, roster }: Situation,
  voters: readonly number[],
  brokers: readonly number[],
): void {
  const silent = ascending([
    ...voters.filter((id) => !reports.some(({ member }) => member?.id === id)),
    ...brokers.filter((id) => !reports.some(({ broker }) => broker?.id === id)),
  ]).filter((id) => !lost.includes(id) && roster?.includes(id) !== true);
  if (silent.length === 0) return;
  const include =
    roster === undefined
      ? 'start it; or run "odradek recover --report >FILE" there, and add --with FILE here'
      : "add it to the cluster file";
  throw refusal(
    `the cluster is not running, and nothing is known of node ${silent.join(", ")}. If it still has its disks, ${include}. ` +
      `If it is lost for good, give --lost ${ascending([...lost, ...silent]).join()}`,
  );
}

/** Nothing lists the brokers any more, but an internal topic is not created with fewer than its replication factor. */
function requireEnoughBrokers(survivors: readonly BrokerReport[], all: readonly number[]): void {
  for (const { settings, logs } of survivors)
    for (const { name, replicationFactor } of settings.internalTopics)
      if (replicationFactor > all.length && logs.some(({ topic }) => topic === name))
        throw refusal(
          `${name} is configured with ${replicationFactor} replicas, but only broker ${all.join(", ")} is known. Add the ` +
            "other brokers' reports with --with, or their ids with --lost",
        );
}

function ownersOf(survivors: readonly BrokerReport[]): BrokerSettings["znodeOwners"] {
  const anonymous = survivors.find(({ settings }) => settings.znodeOwners?.length === 0);
  if (anonymous !== undefined)
    throw refusal(
      `broker ${anonymous.id} has zookeeper.set.acl=true, but its login to ZooKeeper is unknown. Run the command with the broker's KAFKA_OPTS`,
    );
  const owners = new Map(
    survivors.flatMap(({ settings }) => settings.znodeOwners ?? []).map((one) => [`${one.scheme}:${one.id}`, one]),
  );
  return owners.size === 0 ? undefined : [...owners.values()];
}

/** The generations match the disks, since the plan has already compared the replicas. */
function counters(survivors: readonly BrokerReport[], metadata: Metadata | undefined, wallMs: number): NewZnode[] {
  const last = Math.max(Math.floor(wallMs) * PRODUCER_IDS_PER_MS, (metadata?.lastProducerId ?? 0) + PRODUCER_ID_MARGIN);
  const block = { brokerId: must(survivors[0], "broker").id, first: last, last };
  return [
    { path: paths.producerIdBlock, data: encodeProducerIdBlock(block).toString() },
    ...survivors.map(({ id, generation }) => ({
      path: paths.generation(id),
      data: encodeGeneration(generation).toString(),
    })),
  ];
}

/** The clusters that a member has now, and that the new history lacks. */
function displaced(ranked: readonly Source[], source: Source | undefined, own: string): string[] {
  const idsIn = ({ history }: Source): string[] => history.clusters.flatMap(({ clusterId }) => clusterId ?? []);
  const kept = new Set([own, ...(source === undefined ? [] : idsIn(source))]);
  return [...new Set(ranked.filter(({ isCurrent }) => isCurrent).flatMap(idsIn))].filter((id) => !kept.has(id));
}

function lostChanges({ member, history }: Source, isStale: boolean): string {
  if (!isStale) return `Anything that the other servers accepted while node ${member.id} was down or cut off.`;
  return `The latest changes to configs, users and ACLs: member ${member.id} is ${history.damage === undefined ? "out of date" : "damaged"}. Check them.`;
}

function pathOf({ member, history }: Source): string {
  return `${member.dataDir}/${history.name}`;
}

function highest(numbers: readonly number[]): number {
  return numbers.reduce((most, one) => Math.max(most, one), 0);
}
