import { must } from "../../src/lib/assert.ts";
import { Scenario } from "../kafka/scenario.ts";
import { ensureTopic } from "../kafka/topic-churn.ts";
import { demotedIn, demotionLines } from "../outages/demoted.ts";
import { Violation } from "../zookeeper/violation.ts";
import { Load } from "./load.ts";
import { SharedCores } from "./shared-cores.ts";

export interface WideOptions {
  readonly brokers: number;
  readonly topics: number;
  readonly partitionsPerTopic: number;
  /** See `CoreOptions`. */
  readonly eventMs: number;
  readonly seed?: string;
  /** Gets a line after each step. */
  readonly print?: (line: string) => void;
}

const RACKS = 3;
const CORES = 2;
const STALL_EVERY_MS = 5000;
const STALL_MS_MAX = 2500;
const WRITES_PER_STEP_MIN = 20;
const STEP_MS_MAX = 120_000;
/** With 3,000 partitions, the checks after each event would take most of a run's time. */
const CHECKED_PARTITIONS_MAX = 300;

const rackOf = (id: number): number => (id - 1) % RACKS;

/** Takes a cluster through growth, a lost rack, its return and a rolling restart. Returns the acknowledged writes' number. */
export async function playWide(options: WideOptions): Promise<number> {
  const { brokers, seed = "1" } = options;
  const topics = Array.from({ length: options.topics }, (_, index) => `t${index}`);
  let acknowledged = 0;
  await Scenario.play(
    {
      members: RACKS,
      brokers,
      initialBrokers: RACKS,
      racks: Array.from({ length: brokers }, (_, index) => `rack-${rackOf(index + 1)}`),
      controller: 1,
      shipped: true,
      keepsFilesOpen: true,
      settings: ["min.insync.replicas=2"],
      eventsMax: 50_000_000,
      checksEachEvent: topics.length * options.partitionsPerTopic <= CHECKED_PARTITIONS_MAX,
      topics,
      seed,
    },
    async (scenario) => {
      const cluster = new WideCluster(scenario, options);
      await cluster.grow(topics);
      await cluster.loseRack();
      await cluster.restartInTurn();
      acknowledged = await cluster.finish();
    },
  );
  return acknowledged;
}

class WideCluster {
  readonly #scenario: Scenario;
  readonly #options: WideOptions;
  readonly #cores: SharedCores;
  readonly #load: Load;
  #checkedLines = 0;

  constructor(scenario: Scenario, options: WideOptions) {
    const { world, cluster } = scenario;
    this.#scenario = scenario;
    this.#options = options;
    this.#cores = new SharedCores(world, cluster.brokers, { cores: CORES, eventMs: options.eventMs });
    this.#load = new Load(scenario);
    const draws = world.prng("stalls");
    const stall = (): void => {
      this.#cores.stall(draws.pick(cluster.brokers), draws.below(STALL_MS_MAX));
      world.after(STALL_EVERY_MS, stall);
    };
    stall();
  }

  /** All new brokers start at once. */
  async grow(topics: readonly string[]): Promise<void> {
    const scenario = this.#scenario;
    const { cluster, convergence } = scenario;
    await this.#create(topics.slice(0, 1));
    for (const id of cluster.brokerIds.slice(RACKS)) scenario.start(id);
    await scenario.until("all brokers serve", () => convergence.running.length === cluster.brokers.length, STEP_MS_MAX);
    await this.#create(topics.slice(1));
    await this.#untilIsrsOf(RACKS);
    await this.#checkCalm("growth");
  }

  /** The rack has the controller and a ZooKeeper member. */
  async loseRack(): Promise<void> {
    const { cluster } = this.#scenario;
    const lost = cluster.brokerIds.filter((id) => rackOf(id) === 0);
    const machines = [must(cluster.members[0], "member"), ...lost.map((id) => cluster.node(id))];
    for (const node of machines) node.powerLoss();
    await this.#untilIsrsOf(RACKS - 1);
    await this.#checkCalm("the loss of a rack", lost);
    for (const node of machines) cluster.restart(node);
    await this.#untilIsrsOf(RACKS);
    await this.#checkCalm("the rack's return");
  }

  async restartInTurn(): Promise<void> {
    const scenario = this.#scenario;
    const { world, cluster } = scenario;
    for (const id of cluster.brokerIds) {
      // A paused process takes no signal.
      await world.run({ until: () => !cluster.node(id).paused, withinMs: STEP_MS_MAX });
      await scenario.stop(id);
      if (scenario.logLines("Controlled shutdown succeeded", id).length === 0)
        throw new Violation("a controlled shutdown succeeds", `that of broker ${id} did not`);
      scenario.start(id);
      await scenario.until(`broker ${id} serves`, () => cluster.running(id) !== undefined, STEP_MS_MAX);
      await this.#untilIsrsOf(RACKS);
      await this.#checkCalm(`the restart of broker ${id}`);
    }
  }

  async finish(): Promise<number> {
    this.#cores.close();
    await this.#load.stop();
    const logs = await this.#scenario.finish();
    for (const { name, value } of this.#load.acknowledged)
      if (logs.get(name)?.includes(value) !== true)
        throw new Violation("acknowledged records survive", `${name} lacks ${value}`);
    return this.#load.acknowledged.length;
  }

  async #create(topics: readonly string[]): Promise<void> {
    const { world, client } = this.#scenario;
    const { partitionsPerTopic: partitions } = this.#options;
    const created = topics.map((name) => ensureTopic(client, { name, partitions, replicas: RACKS }));
    await world.settle(Promise.all(created), STEP_MS_MAX);
    for (const topic of topics)
      for (let partition = 0; partition < partitions; partition++) this.#load.partitions.push({ topic, partition });
  }

  #untilIsrsOf(size: number): Promise<void> {
    const { convergence } = this.#scenario;
    return convergence.until(`every ISR has ${size} replicas`, () => {
      const replicas = convergence.running.flatMap(({ partitions }) => partitions);
      const count = replicas.filter(({ isLeader, inSync }) => isLeader && inSync.length === size).length;
      return count === this.#load.partitions.length ? undefined : `${count} have`;
    });
  }

  async #checkCalm(step: string, lost: readonly number[] = []): Promise<void> {
    const scenario = this.#scenario;
    const { acknowledged } = this.#load;
    const enough = acknowledged.length + WRITES_PER_STEP_MIN;
    await scenario.until(`writes go on after ${step}`, () => acknowledged.length >= enough);
    const { nowMs, events } = scenario.world;
    const load = Math.round(100 * this.#cores.load);
    this.#options.print?.(`${step}: ${Math.round(nowMs)} ms, ${events} events, cores ${load} % busy`);
    const lines = demotionLines(scenario);
    const healthy = demotedIn(lines.slice(this.#checkedLines)).filter((id) => !lost.includes(id));
    if (healthy.length > 0) throw new Violation("no healthy broker is demoted", `${step} demoted ${healthy.join()}`);
    const [expired] = scenario.logLines("ZooKeeper session expired");
    if (expired !== undefined) throw new Violation("no session is lost", `${step} ended that of ${expired.broker}`);
    this.#checkedLines = lines.length;
  }
}
