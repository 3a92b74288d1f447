import { expect } from "vitest";
import type { BrokersView } from "../commands/brokers-view.ts";
import { eventually } from "../harness/processes.ts";
import type { ClientUnderTest, Codec, Consumer, MemberOptions, Message } from "./client.ts";
import { Observer } from "./observer.ts";

/** The session timeout. A takeover also needs time for the remaining members to rebalance. */
const SESSION_MS = 6000;
export const TAKEOVER_MS_MAX = SESSION_MS + 5000;

/** A member that sends LeaveGroup must be replaced before its session would have expired. */
export const LEAVE_MS_MAX = SESSION_MS - 1000;

/** One topic, the records produced to it, and one consumer group that reads it. */
export class GroupUnderTest {
  readonly topic: string;
  readonly group: string;
  readonly partitions: number;
  readonly observer: Observer;
  readonly sent: Message[] = [];
  /** The running members. */
  readonly members: Consumer[] = [];
  readonly #everyone: Consumer[] = [];
  readonly #repeatable = new Set<string>();

  constructor(cluster: BrokersView, { name, partitions }: { readonly name: string; readonly partitions: number }) {
    this.topic = `${name}-topic`;
    this.group = `${name}-group`;
    this.partitions = partitions;
    this.observer = new Observer(cluster);
  }

  join(client: ClientUnderTest, options: MemberOptions = {}): Consumer {
    const member = client.consumer(this.topic, this.group, options);
    this.members.push(member);
    this.#everyone.push(member);
    return member;
  }

  /**
   * Produces records with unique keys across the partitions. `repeatable` allows them to be delivered
   * twice, for periods when produce or commit responses may be lost.
   */
  async produce(
    client: ClientUnderTest,
    count: number,
    { codec = "none", repeatable = false }: { readonly codec?: Codec; readonly repeatable?: boolean } = {},
  ): Promise<void> {
    const from = this.sent.length;
    const messages = Array.from({ length: count }, (_, index) => ({
      key: `key-${from + index}`,
      value: `${codec}-${from + index}-${"x".repeat(index)}`,
    }));
    this.sent.push(...messages);
    if (repeatable) for (const { value } of messages) this.#repeatable.add(value);
    await client.produce(this.topic, messages, codec);
  }

  /** Waits until every partition has exactly one owner and every member owns at least one partition. */
  async waitForAssignment(withinMs?: number): Promise<void> {
    const shared = (): boolean => {
      const owned = this.members.flatMap(({ assigned }) => [...assigned]);
      return (
        owned.length === this.partitions &&
        new Set(owned).size === owned.length &&
        this.members.every(({ assigned }) => assigned.size > 0)
      );
    };
    await this.#until(`${this.members.length} members share ${this.partitions} partitions`, shared, withinMs);
  }

  /** Waits until every record is consumed. Only `repeatable` records may be delivered twice. */
  async expectConsumedOnce(): Promise<void> {
    await this.#until("all records are seen", () => new Set(this.#seen()).size === this.sent.length);
    const once = (values: readonly string[]): string[] =>
      values.filter((value) => !this.#repeatable.has(value)).toSorted();
    const seen = once(this.#seen());
    // The offsets tell a producer's retry from a second delivery.
    const repeats = this.#everyone.flatMap(({ records }, member) =>
      records
        .filter(({ value }) => seen.indexOf(value) !== seen.lastIndexOf(value))
        .map(({ partition, offset }) => `${partition}/${offset} to member ${member}`),
    );
    expect(repeats).toEqual([]);
    expect(seen).toEqual(once(this.sent.map(({ value }) => value)));
  }

  /** Waits until the group has committed the end of every partition. */
  async committed(): Promise<ReadonlyMap<number, number>> {
    const ends = await this.observer.ends(this.topic, this.partitions);
    // There may be more records if a producer retried after losing its leader.
    expect([...ends.values()].reduce((sum, end) => sum + end, 0)).toBeGreaterThanOrEqual(this.sent.length);
    let last: ReadonlyMap<number, number> = new Map();
    const all = async (): Promise<boolean> => {
      last = await this.observer.committed(this.group, this.topic, this.partitions);
      return [...ends].every(([partition, end]) => end === 0 || last.get(partition) === end);
    };
    await this.#until("all is committed", all).catch((error: unknown) => {
      throw new Error(`${String(error)}\ncommitted: ${JSON.stringify([...last])}, ends: ${JSON.stringify([...ends])}`);
    });
    return last;
  }

  /** Sends SIGKILL. */
  async kill(member: Consumer): Promise<void> {
    this.#forget(member);
    await member.kill();
  }

  /** Stops a member cleanly, so that it leaves the group. */
  async stop(member: Consumer): Promise<void> {
    this.#forget(member);
    await member.stop();
  }

  /** Stops all consumer processes. */
  async close(): Promise<void> {
    await Promise.all(this.#everyone.map((member) => member.kill()));
  }

  #forget(member: Consumer): void {
    this.members.splice(this.members.indexOf(member), 1);
  }

  #seen(): string[] {
    return this.#everyone.flatMap(({ records }) => records.map(({ value }) => value));
  }

  async #until(what: string, holds: () => Promise<boolean> | boolean, withinMs?: number): Promise<void> {
    const alive = (): Promise<boolean> | boolean => {
      const ended = this.members.find(({ process }) => !process.running);
      if (ended !== undefined) throw new Error(`a member has ended:\n${ended.process.output.slice(-3000)}`);
      return holds();
    };
    await eventually(what, alive, withinMs).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${this.#told()}`, { cause: error });
    });
  }

  #told(): string {
    const seen = this.#seen();
    const lost = this.sent.map(({ value }) => value).filter((value) => !seen.includes(value));
    const members = this.#everyone.map((member) => {
      const state = this.members.includes(member) ? "runs" : "ended";
      const output = member.process.output.split("\n").filter((line) => !line.includes("record"));
      return (
        `--- ${state}, has ${[...member.assigned].join()}, saw ${member.records.length}, errors: ` +
        `${member.errors.slice(-3).join("; ")}\n${output.slice(-15).join("\n").slice(-2000)}`
      );
    });
    return `sent ${this.sent.length}, seen ${seen.length}, ${new Set(seen).size} of them different, missing ${lost
      .slice(0, 5)
      .map((value) => value.slice(0, 20))
      .join()}\n${members.join("\n")}`;
  }
}
