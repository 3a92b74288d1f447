import { must } from "../../src/lib/assert.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { orUndefined } from "../kafka/client.ts";
import { Scenario, type ScenarioOptions } from "../kafka/scenario.ts";
import { Violation } from "../zookeeper/violation.ts";
import { NUISANCES, OUTAGES, type FaultSite, type Server } from "./faults.ts";

export const TOPIC = "t";
const PARTITIONS = [0, 1, 2];
const OUTAGE_MS_MAX = 8000;
/** If the fault also strikes ZooKeeper's leader. */
const LONG_OUTAGE_MS_MAX = 12_000;
const WRITE_EVERY_MS = 250;

/** Three servers with the timeouts that Odradek ships, and new clients that keep writing to every partition. */
export class Trial {
  readonly scenario: Scenario;
  readonly #acknowledged: { readonly partition: number; readonly value: string; readonly atMs: number }[] = [];
  readonly #latencyMs: readonly [number, number];
  #writes = 0;
  #endMs = Infinity;

  private constructor(scenario: Scenario) {
    this.scenario = scenario;
    this.#latencyMs = scenario.world.net.options.latencyMs;
  }

  /** After `script`, the cluster must converge and have every acknowledged record. */
  static play(options: Partial<ScenarioOptions>, script: (trial: Trial) => Promise<void>): Promise<void> {
    return Scenario.play({ members: 3, topics: [TOPIC], shipped: true, ...options }, async (scenario) => {
      const assignments = PARTITIONS.map((first) => PARTITIONS.map((next) => 1 + ((first + next) % 3)));
      await scenario.topic(TOPIC, { assignments, settings: { "min.insync.replicas": "2" } });
      const trial = new Trial(scenario);
      void trial.#keepWriting();
      await scenario.run(1000);
      await script(trial);
      await trial.#finish();
    });
  }

  get controller(): number {
    return must(this.scenario.logLines("Elected as controller").at(-1), "an election").broker;
  }

  get quorumLeader(): number {
    const { members, quorumLeader } = this.scenario.cluster;
    return 1 + members.indexOf(must(quorumLeader, "ZooKeeper's leader"));
  }

  /** The number of elections and ISR changes so far. */
  get changes(): number {
    const messages = ["Elected as controller", "Partition is online", "Altered ISRs"];
    return messages.flatMap((message) => this.scenario.logLines(message)).length;
  }

  siteOf(victim: number, draws: Prng = this.scenario.world.prng("fault")): FaultSite {
    const { world, cluster } = this.scenario;
    const server = (id: number): Server => ({
      id,
      broker: cluster.node(id),
      member: must(cluster.members[id - 1], "member"),
    });
    const [one, two] = this.scenario.others(victim);
    const others = draws.chance(1, 2) ? ([server(one), server(two)] as const) : ([server(two), server(one)] as const);
    return { world, victim: server(victim), others, draws };
  }

  /** While the fault lasts, writes must resume in time, and every broker that is not cut off must name the leaders. */
  async survive(kind: keyof typeof OUTAGES, site: FaultSite, forMs: number): Promise<void> {
    const { world } = this.scenario;
    const struck = kind === "cutFromOneServer" ? [site.victim, site.others[0]] : [site.victim];
    const msMax = struck.some(({ id }) => id === this.quorumLeader) ? LONG_OUTAGE_MS_MAX : OUTAGE_MS_MAX;
    const fromMs = world.nowMs;
    const what = `${kind} on server ${site.victim.id} from ${fromMs} ms`;
    OUTAGES[kind](site);
    await this.scenario.run(msMax + forMs);
    const outageMs = this.outageMs(fromMs);
    if (outageMs > msMax) throw new Violation("writes go on during a fault", `${what} stopped them for ${outageMs} ms`);
    const isMute = site.victim.broker.paused || kind === "cutFromServers";
    for (const { id } of isMute ? site.others : [site.victim, ...site.others])
      if (!(await world.settle(this.#writeThrough(id))))
        throw new Violation("clients are sent on", `a client that asks broker ${id} cannot write, with ${what}`);
  }

  async endure(kind: keyof typeof NUISANCES, site: FaultSite): Promise<void> {
    const before = this.changes;
    const fromMs = site.world.nowMs;
    NUISANCES[kind](site);
    await this.scenario.run(15_000);
    if (kind !== "allDisksSlow" && this.outageMs(fromMs) > OUTAGE_MS_MAX)
      throw new Violation("writes go on during a fault", `${kind} from ${fromMs} ms stopped them`);
    this.heal();
    await this.scenario.run(15_000);
    if (this.changes !== before)
      throw new Violation("no needless failover", `${kind} from ${fromMs} ms caused ${this.changes - before} changes`);
  }

  /** The longest time since `fromMs` in which some partition acknowledged nothing. */
  outageMs(fromMs: number): number {
    const gaps = PARTITIONS.flatMap((index) => {
      const acknowledged = this.#acknowledged.filter(({ partition, atMs }) => partition === index && atMs > fromMs);
      const times = [...acknowledged.map(({ atMs }) => atMs), this.scenario.world.nowMs];
      return times.map((atMs, at) => atMs - (times[at - 1] ?? fromMs));
    });
    return Math.round(Math.max(...gaps));
  }

  heal(): void {
    const { world, cluster } = this.scenario;
    world.net.heal();
    world.net.options.latencyMs = this.#latencyMs;
    for (const node of cluster.machines) {
      node.disk.thaw();
      node.disk.options.capacityBytes = Infinity;
      node.resume();
      cluster.restart(node);
    }
  }

  async #keepWriting(): Promise<void> {
    const { client } = this.scenario;
    for (let round = 0; this.scenario.world.nowMs < this.#endMs; round++) {
      void this.#writeThrough(1 + (round % 3));
      await client.pause(WRITE_EVERY_MS);
    }
  }

  /** As a new client that asks `bootstrap` for the leaders. Returns whether every partition took its record. */
  async #writeThrough(bootstrap: number): Promise<boolean> {
    const { scenario } = this;
    const client = scenario.newClient();
    const partitions = (await orUndefined(client.describe(bootstrap, [TOPIC])))?.topics[0]?.partitions ?? [];
    const written = await Promise.all(
      partitions.map(async ({ partitionIndex: partition, leaderId }) => {
        const value = `v${this.#writes++}`;
        const code = await scenario.writing(leaderId, TOPIC, [value], { partition, client });
        if (code === ErrorCode.NONE) this.#acknowledged.push({ partition, value, atMs: scenario.world.nowMs });
        return code === ErrorCode.NONE;
      }),
    );
    await client.close();
    return written.length > 0 && !written.includes(false);
  }

  async #finish(): Promise<void> {
    this.heal();
    this.#endMs = this.scenario.world.nowMs;
    await this.scenario.run(1000);
    const logs = await this.scenario.finish();
    for (const { partition, value } of this.#acknowledged)
      if (logs.get(`${TOPIC}-${partition}`)?.includes(value) !== true)
        throw new Violation("acknowledged records survive", `${TOPIC}-${partition} lacks ${value}`);
  }
}
