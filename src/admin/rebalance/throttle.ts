import type { ConfigChange, ConfigResource } from "../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { throwIfFailed, type Admin } from "../admin.ts";
import { addedBy, type Move } from "./plan.ts";

/**
 * Replication throttles that a later run can tell from anybody else's, with no state outside the cluster:
 * - Our entries in a topic's lists of throttled replicas have a leading zero, which brokers ignore: `07:1`.
 * - A broker's rate is ours if a topic lists that broker for the impossible partition 2147483647. That entry is
 *   written before the rate and removed after it.
 * Another rate is never overwritten, because Apache Kafka 2.7.1 does not reveal the value that we would have to restore.
 */

export const SIDES = ["leader", "follower"] as const;
export type Side = (typeof SIDES)[number];

export const rateKey = (side: Side): string => `${side}.replication.throttled.rate`;
export const replicasKey = (side: Side): string => `${side}.replication.throttled.replicas`;

const RATE_MARK = "02147483647:";
const isOurs = (entry: string): boolean => /^0\d+:\d+$/.test(entry);

/** Whether a topic with these configs of its own is throttled by our moves, or still is after they have ended. */
export function hasOurThrottle(own: Readonly<Record<string, string>>): boolean {
  return SIDES.some((side) => own[replicasKey(side)]?.split(",").some(isOurs) === true);
}

type PerSide<T> = Readonly<Record<Side, T>>;
type Lists = ReadonlyMap<string, PerSide<readonly string[]>>;

/** The `partition:broker` entries that throttle these moves, by topic. */
export function throttledReplicas(moves: readonly Move[]): Lists {
  const lists = new Map<string, PerSide<string[]>>();
  for (const move of moves) {
    const list = lists.get(move.topic) ?? { leader: [], follower: [] };
    lists.set(move.topic, list);
    pushAll(
      list.leader,
      move.from.map((id) => `${move.partition}:${id}`),
    );
    pushAll(
      list.follower,
      addedBy(move).map((id) => `${move.partition}:${id}`),
    );
  }
  return lists;
}

export class MoveThrottle {
  readonly #admin: Admin;
  /** The brokers whose rate we have set. Also kept here, because the topic with the mark may be deleted. */
  readonly #owned: PerSide<Set<number>> = { leader: new Set(), follower: new Set() };

  constructor(admin: Admin) {
    this.#admin = admin;
  }

  /** Throttles these moves instead of earlier ones. Returns the brokers that keep a rate that somebody else set. */
  async apply(moves: readonly Move[], bytesPerSecond: number): Promise<number[]> {
    const copying = moves.filter((move) => addedBy(move).length > 0);
    if (copying.length === 0) return [];
    const lists = await this.#readLists();
    const involved = new Set(copying.flatMap(({ from, to }) => [...from, ...to]));
    const brokers = (await this.#liveBrokers()).filter((id) => involved.has(id));
    const described = await this.#admin.cluster.describeConfigs(brokers.map(brokerResource), { synonyms: false });
    const foreign = new Set<number>();
    for (const result of described) {
      throwIfFailed(result);
      const id = Number(result.resource.name);
      for (const side of SIDES) {
        const isSet = result.entries.some(({ name, source }) => name === rateKey(side) && source.startsWith("DYNAMIC"));
        if (!isSet) this.#owned[side].add(id);
        else if (!this.#owned[side].has(id)) foreign.add(id);
      }
    }
    const wanted = throttledReplicas(copying);
    const spare = (side: Side): string | undefined =>
      [...wanted.keys(), ...lists.keys()].find((topic) => lists.get(topic)?.[side].includes("*") === false);
    const markedIn = { leader: spare("leader"), follower: spare("follower") };
    // The topics that get marks come first, so that the marks are never missing.
    const topics = new Set([markedIn.leader, markedIn.follower, ...lists.keys()].filter((one) => one !== undefined));
    for (const topic of topics)
      await this.#writeLists(topic, lists, (side) => [
        ...(wanted.get(topic)?.[side] ?? []).map((entry) => `0${entry}`),
        ...(topic === markedIn[side] ? [...this.#owned[side]].map((id) => `${RATE_MARK}${id}`) : []),
      ]);
    for (const id of brokers) await this.#writeRates(id, (name) => ({ kind: "set", name, value: `${bytesPerSecond}` }));
    return [...foreign];
  }

  /** Removes what this run or an earlier one has set. Returns the brokers that keep our rate because they are down. */
  async remove(): Promise<number[]> {
    const lists = await this.#readLists();
    for (const id of await this.#liveBrokers()) {
      await this.#writeRates(id, (name) => ({ kind: "delete", name }));
      for (const side of SIDES) this.#owned[side].delete(id);
    }
    for (const [topic, list] of lists)
      await this.#writeLists(topic, lists, (side) =>
        list[side].filter((entry) => this.#owned[side].has(markedBroker(entry))),
      );
    return [...new Set([...this.#owned.leader, ...this.#owned.follower])];
  }

  /** Whether this run or an earlier one has set a throttle that is still there. */
  async isSet(): Promise<boolean> {
    return [...(await this.#readLists()).values()].some((list) => SIDES.some((side) => list[side].some(isOurs)));
  }

  async #liveBrokers(): Promise<number[]> {
    return (await this.#admin.cluster.cluster()).brokers.map(({ id }) => id);
  }

  /** Also takes over the rates that the lists mark as ours. */
  async #readLists(): Promise<Lists> {
    const { topics } = await this.#admin.client.metadata(null);
    const resources = topics.map(({ name }): ConfigResource => ({ type: "topic", name: name ?? "" }));
    const lists = new Map<string, PerSide<readonly string[]>>();
    for (const result of await this.#admin.cluster.describeConfigs(resources, { synonyms: false })) {
      if (result.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue;
      throwIfFailed(result);
      const listOf = (side: Side): string[] => {
        const text = result.entries.find(({ name }) => name === replicasKey(side))?.value ?? "";
        const entries = text.split(",").flatMap((entry) => entry.trim() || []);
        for (const id of entries.map(markedBroker)) if (id >= 0) this.#owned[side].add(id);
        return entries;
      };
      lists.set(result.resource.name, { leader: listOf("leader"), follower: listOf("follower") });
    }
    return lists;
  }

  /** Replaces our entries. `*` covers them already, and can't be combined with others. */
  async #writeLists(topic: string, lists: Lists, ours: (side: Side) => readonly string[]): Promise<void> {
    const changes = SIDES.flatMap((side): ConfigChange[] => {
      const before = lists.get(topic)?.[side] ?? [];
      const value = [...before.filter((entry) => !isOurs(entry)), ...ours(side)].join(",");
      if (before.includes("*") || value === before.join(",")) return [];
      const name = replicasKey(side);
      return [value === "" ? { kind: "delete", name } : { kind: "set", name, value }];
    });
    if (changes.length === 0) return;
    const outcome = await this.#admin.cluster.alterConfigs({ type: "topic", name: topic }, changes);
    if (outcome.code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throwIfFailed(outcome);
  }

  async #writeRates(id: number, change: (name: string) => ConfigChange): Promise<void> {
    const changes = SIDES.filter((side) => this.#owned[side].has(id)).map((side) => change(rateKey(side)));
    if (changes.length > 0) throwIfFailed(await this.#admin.cluster.alterConfigs(brokerResource(id), changes));
  }
}

/** -1 if the entry is no mark. */
function markedBroker(entry: string): number {
  return entry.startsWith(RATE_MARK) ? Number(entry.slice(RATE_MARK.length)) : -1;
}

export function brokerResource(id: number): ConfigResource {
  return { type: "broker", name: String(id) };
}
