import { isLoopback } from "../../lib/network/address.ts";
import type { Observation } from "./monitor.ts";
import type { BrokerSample, MemberSample, PartitionSample, ClusterSample } from "./sample.ts";

/** A broker and the member that shares its machine, or one of them alone. */
export interface NodeSample {
  readonly broker: BrokerSample | null;
  readonly member: MemberSample | null;
}

/** Pairs by host where that is unambiguous, and otherwise by id. */
export function nodesOf({ brokers, members }: Pick<ClusterSample, "brokers" | "members">): NodeSample[] {
  const machine = (host: string | undefined): string | undefined =>
    host !== undefined && isLoopback(host) ? "localhost" : host?.toLowerCase();
  const alone = new Set(members);
  const nodes = brokers.map((broker): NodeSample => {
    const here = machine(broker.address?.host);
    const near = [...alone].filter(({ address }) => here === undefined || machine(address.host) === here);
    const isOnlyPair =
      here !== undefined &&
      near.length === 1 &&
      brokers.filter(({ address }) => machine(address?.host) === here).length === 1;
    const member = isOnlyPair ? near[0] : near.find(({ id }) => id === broker.id);
    if (member !== undefined) alone.delete(member);
    return { broker, member: member ?? null };
  });
  return [...nodes, ...Array.from(alone, (member) => ({ broker: null, member }))];
}

export interface Load {
  readonly replicas: number;
  readonly leaders: number;
  /** The partitions whose preferred leader this broker is. */
  readonly preferred: number;
  /** Its replicas that are not in the ISR. */
  readonly outOfSync: number;
  /** Null if the broker does not tell. */
  readonly bytes: number | null;
}

export function loadOf({ sample, storage }: Pick<Observation, "sample" | "storage">, id: number): Load {
  const held = sample.partitions.filter(({ replicas }) => replicas.includes(id));
  const directories = storage.get(id)?.directories ?? [];
  return {
    replicas: held.length,
    leaders: held.filter(({ leader }) => leader === id).length,
    preferred: held.filter(({ replicas }) => replicas[0] === id).length,
    outOfSync: held.filter(({ isr }) => !isr.includes(id)).length,
    bytes: directories.length === 0 ? null : bytesOf(directories.flatMap(({ replicas }) => replicas)),
  };
}

export function bytesOf(replicas: readonly { readonly bytes: number }[]): number {
  return replicas.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** How far `value` is from the mean of `all`, as a fraction of it. Counts that cannot be split more evenly have none. */
export function skewOf(value: number, all: readonly number[]): number {
  const mean = all.reduce((sum, one) => sum + one, 0) / all.length;
  return mean > 0 && Math.abs(value - mean) >= 1 ? (value - mean) / mean : 0;
}

/** Whether a preferred election would change the partition's leader. */
export function isMisled({ leader, replicas: [preferred = -1], isr }: PartitionSample): boolean {
  return leader >= 0 && leader !== preferred && isr.includes(preferred);
}

/**
 * At most `countMax` partitions, evenly spread, and the same ones in each sample. A fixed stride would fall in step
 * with round-robin placement and pick the partitions of one leader only, so each leader's are thinned separately.
 */
export function representatives(partitions: readonly PartitionSample[], countMax: number): PartitionSample[] {
  const stride = Math.ceil(partitions.length / countMax);
  const seen = new Map<number, number>();
  return partitions
    .filter(({ replicas: [preferred = -1] }) => {
      const index = seen.get(preferred) ?? 0;
      seen.set(preferred, index + 1);
      return index % stride === 0;
    })
    .slice(0, countMax);
}
