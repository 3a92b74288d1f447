import { usersTopicsFirst } from "../../../admin/own-topics.ts";
import { comparePartitions, partitionName } from "../../../admin/partitions.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { epochOf, lagOf } from "../../monitor/members.ts";
import type { Observation } from "../../monitor/monitor.ts";
import { bytesOf, loadOf, nodesOf, representatives, skewOf } from "../../monitor/nodes.ts";
import { causesOf, healthOf, impactIn, type ClusterSample, type MemberSample } from "../../monitor/sample.ts";
import type { LocalNode } from "../../server/node-control.ts";

/** Turns the monitor's observation into the routes' JSON. */

/** More squares than this cannot be told apart. */
const PARTITIONS_SHOWN_MAX = 180;
const REPLICAS_LISTED_MAX = 200;
const TOPICS_NAMED_MAX = 3;

export function brokerViews(observed: Observation) {
  const { brokers, controller } = observed.sample;
  const loaded = brokers.map((broker) => ({ ...broker, ...loadOf(observed, broker.id) }));
  const skew = (key: "replicas" | "leaders" | "bytes", value: number | null): number => {
    const all = loaded.flatMap((broker) => broker[key] ?? []);
    return value === null ? 0 : skewOf(value, all);
  };
  return loaded.map((broker) => ({
    ...broker,
    address: broker.address && formatAddress(broker.address),
    isController: broker.id === controller,
    skew: {
      replicas: skew("replicas", broker.replicas),
      leaders: skew("leaders", broker.leaders),
      bytes: skew("bytes", broker.bytes),
    },
  }));
}

export function memberView(member: MemberSample, all: readonly MemberSample[]) {
  const { id, address, role, stats } = member;
  return {
    id,
    address: formatAddress(address),
    role,
    lag: lagOf(member, all),
    stats: stats && { ...stats, zxid: `0x${stats.zxid.toString(16)}`, epoch: epochOf(stats.zxid) },
  };
}

function affectedView(partitions: readonly TopicPartition[]) {
  const topics = [...new Set(usersTopicsFirst(partitions).map(({ topic }) => topic))];
  const named = topics.slice(0, TOPICS_NAMED_MAX);
  return { partitions: partitions.length, topics: named, moreTopics: topics.length - named.length };
}

function impactView(sample: ClusterSample) {
  const { unavailable, unwritable, inOneRack, ...flags } = impactIn(sample);
  return {
    unavailable: affectedView(unavailable),
    unwritable: affectedView(unwritable),
    ...flags,
    inOneRack: affectedView(inOneRack),
  };
}

export function overviewOf(observed: Observation, locals: readonly LocalNode[]) {
  const { sample, history, timeline } = observed;
  const { level, underReplicated, offline } = healthOf(sample);
  const views = brokerViews(observed);
  const nodes = nodesOf(sample).map(({ broker, member }) => ({
    broker: views.find(({ id }) => id === broker?.id) ?? null,
    member: member && memberView(member, sample.members),
    local: locals.find(({ id }) => id === (broker?.id ?? member?.id)) ?? null,
  }));
  const unseen = locals.filter((local) => !nodes.some((node) => node.local === local));
  return {
    atMs: sample.atMs,
    clusterId: sample.clusterId,
    health: level,
    causes: causesOf(sample),
    impact: impactView(sample),
    topics: new Set(sample.partitions.map(({ topic }) => topic)).size,
    partitions: sample.partitions.length,
    underReplicated,
    offline,
    nodes: [...nodes, ...unseen.map((local) => ({ broker: null, member: null, local }))].toSorted(
      (a, b) => (a.local?.id ?? 0) - (b.local?.id ?? 0),
    ),
    shown: representatives(sample.partitions, PARTITIONS_SHOWN_MAX),
    history,
    timeline,
  };
}

export function logDirectoriesOf({ sample, storage }: Observation, id: number, filter: string) {
  const directories = storage.get(id)?.directories ?? [];
  const states = new Map(sample.partitions.map((one) => [partitionName(one), one]));
  const replicas = directories
    .flatMap(({ replicas: stored }) => stored)
    .filter((replica) => partitionName(replica).toLowerCase().includes(filter.toLowerCase()))
    .toSorted((a, b) => b.bytes - a.bytes || comparePartitions(a, b));
  return {
    directories: directories.map(({ path, error, replicas: stored }) => ({
      path,
      error,
      replicas: stored.length,
      bytes: bytesOf(stored),
    })),
    total: replicas.length,
    replicas: replicas.slice(0, REPLICAS_LISTED_MAX).map(({ isFuture, ...replica }) => {
      const { leader, isr = [] } = states.get(partitionName(replica)) ?? {};
      const role = leader === id ? "leader" : isr.includes(id) ? "in-sync" : "out-of-sync";
      return { ...replica, role: isFuture ? "future" : role } as const;
    }),
  };
}
