import { must } from "../../src/lib/assert.ts";
import { Prng } from "../../src/lib/prng.ts";
import { generateOutage, generatePauses } from "./generate-outage.ts";
import type { History, PlannedRecord, Signal, Step, Topic, Write } from "./history.ts";

const SERVERS = [1, 2, 3];
const REPLICATION_FACTORS = { orders: 3, stock: 3, pair: 2, single: 1 };
const TOPICS = Object.keys(REPLICATION_FACTORS);
const ROUNDS = 2;

/** The cleaner and retention are held back until a step releases them, so that a swap can interrupt their work. */
const HELD = { "min.compaction.lag.ms": "3600000", "retention.bytes": "-1", "retention.ms": "-1" };
const CLEANING = { "cleanup.policy": "compact", "min.compaction.lag.ms": "0" };

/** Few seeds that have every kind of fault between them, as generate.test.ts checks. */
export const DEFAULT_SEEDS = [1, 2, 3, 12, 49, 62, 130, 190, 224, 378];

/** A multiple of 12 gives pauses, another even seed an outage, and an odd one an operator's history. */
export function generateHistory(seed: number): History {
  if (seed % 12 === 0) return generatePauses(seed);
  if (seed % 2 === 0) return generateOutage(seed);
  const controller = new Prng(seed).fork("controller").pick(SERVERS);
  return { layout: { servers: SERVERS, directories: 1, controller }, steps: new HistoryGenerator(seed).generate() };
}

/** An operator's history: rounds of writes, changes to topics, one fault and a check. */
class HistoryGenerator {
  readonly #random: Prng;
  readonly #steps: Step[] = [];
  readonly #replicas = new Map<Topic, number[]>();
  readonly #newestKeys = new Map<Topic, number>();
  #nextId = 0;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  generate(): Step[] {
    for (const [topic, factor] of Object.entries(REPLICATION_FACTORS)) this.#create(topic, factor);
    this.#steps.push({ kind: "settle" });
    const faults = this.#random.shuffle<(topic: Topic, isLast: boolean) => void>([
      () => this.#restart(),
      () => this.#stall(),
      () => this.#cutOne(),
      (_, isLast) => this.#cutAll(isLast),
      (topic) => this.#swap(topic),
    ]);
    for (const [round, fault] of faults.slice(0, ROUNDS).entries()) {
      const topic = this.#random.pick(TOPICS);
      const written = this.#write([...TOPICS.map(() => topic), ...TOPICS], 180);
      if (this.#random.chance(3, 4)) this.#compact(topic);
      if (this.#random.chance(1, 2)) this.#changePolicy(topic);
      if (this.#random.chance(1, 4)) this.#limitSize(this.#random.pick(TOPICS));
      if (this.#random.chance(1, 3)) this.#deleteRecords(this.#random.pick(written));
      if (this.#random.chance(1, 2)) this.#addReplica(topic);
      fault(topic, round === ROUNDS - 1);
    }
    return this.#steps;
  }

  #create(topic: Topic, factor: number): void {
    const replicas = this.#random.shuffle([...SERVERS]).slice(0, factor);
    this.#replicas.set(topic, replicas);
    const configs = {
      ...HELD,
      "segment.bytes": this.#random.pick(["4096", "6144"]),
      "min.insync.replicas": factor === 3 ? "2" : "1",
    };
    this.#steps.push({ kind: "create", topic, replicas, configs });
  }

  #replicasOf(topic: Topic): number[] {
    return must(this.#replicas.get(topic), topic);
  }

  #signal(): Signal {
    return this.#random.pick(["SIGTERM", "SIGKILL"]);
  }

  /** Hot keys make compaction leave gaps inside transactions. Updates of old keys make later passes widen them. */
  #records(topics: readonly Topic[], count: number): PlannedRecord[] {
    return Array.from({ length: count }, () => {
      const topic = this.#random.pick(topics);
      const newest = this.#newestKeys.get(topic) ?? 0;
      const fresh = `key-${newest + 1}`;
      const key = this.#random.pick([fresh, `key-${this.#random.between(0, newest)}`, `hot-${this.#random.below(3)}`]);
      if (key === fresh) this.#newestKeys.set(topic, newest + 1);
      return { id: this.#nextId++, topic, key };
    });
  }

  #outcome(): "commit" | "abort" {
    return this.#random.chance(3, 4) ? "commit" : "abort";
  }

  /** Interleaves the three producers, and leaves no transaction open. */
  #write(topics: readonly Topic[], count: number): PlannedRecord[] {
    const writes: Write[] = [];
    const some = () => this.#records(topics, this.#random.between(4, 16));
    for (const goal = this.#nextId + count; this.#nextId < goal;) {
      writes.push(
        { producer: "first", records: some() },
        { producer: "second", records: some(), end: this.#outcome() },
        { producer: "idempotent", records: some() },
        { producer: "first", records: some(), end: this.#outcome() },
      );
    }
    this.#steps.push({ kind: "write", writes });
    return writes.flatMap(({ records }) => records);
  }

  #writeWithoutTransactions(topics: readonly Topic[]): void {
    const records = this.#records(topics, this.#random.between(20, 120));
    this.#steps.push({ kind: "write", writes: [{ producer: "idempotent", records }] });
  }

  #inOpenTransaction(fault: () => void): void {
    this.#steps.push({ kind: "write", writes: [{ producer: "first", records: this.#records(TOPICS, 12) }] });
    fault();
    const rest: Write = { producer: "first", records: this.#records(TOPICS, 12), end: this.#outcome() };
    this.#steps.push({ kind: "settle" }, { kind: "write", writes: [rest] });
  }

  #compact(topic: Topic): void {
    this.#steps.push(
      { kind: "configure", topic, configs: CLEANING, until: "cleaned" },
      { kind: "configure", topic, configs: HELD },
    );
  }

  #changePolicy(topic: Topic): void {
    const policy = this.#random.pick(["delete", "delete", "compact,delete"]);
    this.#steps.push({ kind: "configure", topic, configs: { "cleanup.policy": policy } });
  }

  #limitSize(topic: Topic): void {
    const configs = { "cleanup.policy": "delete", "retention.bytes": String(this.#random.between(16, 40) * 1000) };
    this.#steps.push({ kind: "configure", topic, configs });
  }

  #deleteRecords({ topic, id }: PlannedRecord): void {
    // Brokers refuse DeleteRecords for a topic that is only compacted.
    this.#changePolicy(topic);
    this.#steps.push({ kind: "deleteRecords", topic, before: id });
  }

  #addReplica(topic: Topic): void {
    const free = SERVERS.filter((server) => !this.#replicasOf(topic).includes(server));
    if (free.length === 0) return;
    const replicas = [...this.#replicasOf(topic), this.#random.pick(free)];
    this.#replicas.set(topic, replicas);
    this.#steps.push({ kind: "reassign", topic, replicas });
  }

  #restart(): void {
    const servers = this.#random.shuffle([...SERVERS]).slice(0, this.#random.between(1, 3));
    this.#inOpenTransaction(() =>
      this.#steps.push({ kind: "stop", servers, signal: this.#signal() }, { kind: "start", servers }),
    );
    this.#check();
  }

  #stall(): void {
    const topic = this.#random.pick(["orders", "stock"]);
    const signal = this.#random.pick(["SIGTERM", "SIGTERM", "SIGKILL", undefined] as const);
    this.#writeWithoutTransactions([topic]);
    this.#steps.push({ kind: "stall", topic, records: this.#records([topic], 10), signal });
    this.#check();
  }

  /** A marker that all replicas lose leaves any outcome possible, so unsynced transactions need a surviving replica. */
  #cutOne(): void {
    const server = this.#random.pick(SERVERS);
    this.#steps.push({ kind: "sync" });
    this.#write(
      TOPICS.filter((topic) => this.#replicasOf(topic).some((other) => other !== server)),
      60,
    );
    this.#cut([server]);
    if (this.#random.chance(1, 2)) this.#check(server);
    this.#steps.push({ kind: "start", servers: [server] });
    this.#check();
  }

  #cutAll(mayStayDown: boolean): void {
    this.#steps.push({ kind: "sync" });
    this.#cut(SERVERS);
    if (this.#random.chance(1, 4)) this.#steps.push({ kind: "start", servers: SERVERS });
    else {
      const late = this.#random.pick(SERVERS);
      this.#steps.push({ kind: "start", servers: SERVERS.filter((server) => server !== late) });
      this.#check(late);
      this.#write(this.#availableWithout(late), 40);
      if (mayStayDown && this.#random.chance(3, 4)) return this.#check(late);
      this.#steps.push({ kind: "start", servers: [late] });
    }
    this.#check();
  }

  #cut(servers: number[]): void {
    this.#writeWithoutTransactions(TOPICS);
    this.#steps.push({ kind: "powerCut", servers, checkpointed: this.#random.chance(3, 4) });
  }

  #swap(topic: Topic): void {
    const server = this.#random.pick(this.#replicasOf(topic));
    const servers = this.#random.chance(1, 4) ? SERVERS : [server];
    const hold: Step = { kind: "configure", topic, configs: HELD };
    this.#steps.push(hold);
    if (this.#random.chance(1, 3)) this.#startWork(topic, server);
    this.#steps.push({ kind: "stop", servers, signal: this.#signal() });
    this.#steps.push({ kind: "start", servers, swapped: true }, { kind: "settle" }, hold);
    this.#startWork(topic, server);
    this.#steps.push({ kind: "stop", servers, signal: this.#signal() });
    this.#steps.push({ kind: "start", servers }, { kind: "settle" }, hold);
    this.#check();
  }

  #startWork(topic: Topic, server: number): void {
    this.#write([topic], 100);
    const retention = this.#random.chance(2, 3) ? { "retention.bytes": "8000" } : { "retention.ms": "1" };
    // Under "delete" alone, Apache's broker applies no retention in its first 30 s.
    const configs = this.#random.chance(2, 3) ? CLEANING : { "cleanup.policy": "compact,delete", ...retention };
    this.#steps.push({ kind: "configure", topic, configs, until: { workingOn: server } });
  }

  /** A partition whose replicas have all lost power needs more than half of them. Any other needs one. */
  #availableWithout(down: number | undefined): Topic[] {
    const cut = this.#steps.findLast((step) => step.kind === "powerCut")?.servers ?? [];
    return TOPICS.filter((topic) => {
      const replicas = this.#replicasOf(topic);
      const running = replicas.filter((server) => server !== down);
      return running.some((server) => !cut.includes(server)) || running.length > replicas.length / 2;
    });
  }

  #check(down?: number): void {
    if (down === undefined) this.#steps.push({ kind: "settle" });
    const records = this.#availableWithout(down).flatMap((topic) => this.#records([topic], 1));
    this.#steps.push({ kind: "check", records });
  }
}
