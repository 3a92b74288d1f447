import { adminOf } from "../../src/admin/admin.ts";
import { requireManifest } from "../../src/disaster-recovery/backup/format/manifest.ts";
import { orFailure } from "../../src/disaster-recovery/backup/save/attempts.ts";
import { wasDescribed } from "../../src/disaster-recovery/backup/topic-configs.ts";
import { LastingZooKeeper } from "../../src/cli/standby/lasting-zookeeper.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import { sleep } from "../../src/host/wait.ts";
import type { ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { TOOL_CLIENT_IDS } from "../../src/kafka/protocol/tool-client-ids.ts";
import type { Step } from "../../src/kafka/znodes/requests.ts";
import type { StandbyRecord } from "../../src/kafka/znodes/standby.ts";
import { must } from "../../src/lib/assert.ts";
import { errorCode, isOperational, toError } from "../../src/lib/error.ts";
import { follow } from "../../src/disaster-recovery/standby/follow.ts";
import { readCuts } from "../../src/disaster-recovery/standby/journal.ts";
import { recordsBeyond } from "../../src/disaster-recovery/standby/rescue.ts";
import { clusterIdOf, type Source, type Standby } from "../../src/disaster-recovery/standby/site.ts";
import { backUpSource } from "../../src/disaster-recovery/standby/source-run.ts";
import { takeOver, type TakeOverResult } from "../../src/disaster-recovery/standby/take-over/execute.ts";
import { BROKER_PORT } from "../kafka/cluster-world.ts";
import { CLIENT_PORT } from "../zookeeper/client-tap.ts";
import type { StandbyDraw } from "./draw.ts";
import { TIMEOUT_MS, type Site } from "./sites.ts";

const RUN = { directory: "/standby", timeoutMs: TIMEOUT_MS };
const SUPERVISOR_MS = 500;

/** The machine with the directory, which runs the commands of `odradek standby`. */
export class Operator {
  readonly node: SimNode;
  /** The follower waits for this whenever it has read or written the status. */
  onStatus: (status: StandbyRecord) => Promise<void> = () => Promise.resolve();
  /** The machine's events so far. */
  steps = 0;
  /** Undefined until a take-over has asked for it. */
  wholeTransactions: boolean | undefined;
  hasGivenUpWholeCut = false;
  readonly #source: Site;
  readonly #standby: Site;
  readonly #draw: StandbyDraw;

  constructor(source: Site, standby: Site, draw: StandbyDraw, name = "operator") {
    this.#source = source;
    this.#standby = standby;
    this.#draw = draw;
    this.node = standby.world.addNode(name);
    this.node.afterEvent.push(() => this.steps++);
    this.node.kill();
  }

  /** Only for aiming faults. */
  get isApplying(): boolean {
    return this.node.up && this.node.disk.files.find(`${RUN.directory}/standby-pending.json`) !== undefined;
  }

  /** Starts the machine if it is down, and with it the follower's service. */
  boot(): void {
    if (this.node.up) return;
    const host = this.node.start();
    this.serve().catch((error: unknown) => host.fail(toError(error)));
  }

  /** Runs the follower until it has learnt of a take-over. */
  async serve(): Promise<void> {
    const { host } = this.node;
    for (;;) {
      try {
        return await follow({
          ...this.#draw,
          ...RUN,
          host,
          source: (work) => this.#connectSource(work),
          standby: (work) => this.#connect(this.#standby, (site) => work(this.#observed(site))),
          log: (line) => host.log.info(line),
        });
      } catch (error) {
        const { message } = toError(error);
        if (message.includes("no longer follows")) return;
        // ERR_STANDBY asks for a person, whom no fault of this world needs.
        if (!isOperational(error) || errorCode(error) === "ERR_STANDBY") throw error;
        host.log.warn(message);
        await sleep(host.timers, SUPERVISOR_MS);
      }
    }
  }

  /** Makes a choice only when a take-over names some. */
  async takeOver(): Promise<TakeOverResult> {
    const result = await orFailure(this.#takeOver());
    if (!(result instanceof Error)) return result;
    if (!result.message.includes("--no-whole-transactions")) throw result;
    const hasWholeCut = result.message.includes("--whole-transactions");
    this.wholeTransactions = hasWholeCut && this.#draw.prefersWhole;
    this.hasGivenUpWholeCut = hasWholeCut && !this.wholeTransactions;
    return this.#takeOver();
  }

  #takeOver(): Promise<TakeOverResult> {
    const { host } = this.node;
    const { ending, offsetGap } = this.#draw;
    return this.#connectSource((source) =>
      this.#connect(this.#standby, (standby) =>
        takeOver({
          ...RUN,
          host,
          standby,
          offsetGap,
          wholeTransactions: this.wholeTransactions,
          // The topics that have lost records no longer follow.
          force: ending === "source-rolled-back",
          reachSource: ending === "planned" ? () => Promise.resolve(source) : undefined,
          log: (line) => host.log.info(line),
        }),
      ),
    );
  }

  /** Without the configs, the follower cannot tell a recreated topic from a recovered one, and asks a person. */
  async lacksConfigsOf(topic: string): Promise<boolean> {
    const { newest } = await readCuts(this.node.host.disk, RUN.directory);
    return (
      newest?.topics.some((copy) => copy.name === topic && copy.retiredMs === undefined && !wasDescribed(copy)) === true
    );
  }

  async rescue<T>(identify: (record: ConsumedRecord) => T): Promise<T[]> {
    const { host } = this.node;
    const cut = must((await readCuts(host.disk, RUN.directory)).newest, "the last cut");
    await this.#connect(this.#source, async (source) => backUpSource(source, await clusterIdOf(source), RUN));
    const rescued: T[] = [];
    for (const copy of (await requireManifest(host.disk, RUN.directory)).topics)
      for await (const records of recordsBeyond(host, RUN.directory, copy, cut))
        for (const record of records) rescued.push(identify(record));
    return rescued;
  }

  #observed({ admin, zookeeper }: Standby): Standby {
    const run = async <T>(step: Step<T>): Promise<T> => {
      const result = await zookeeper.run(step);
      if (isStatus(result)) await this.onStatus(result);
      return result;
    };
    return { admin, zookeeper: { run } };
  }

  #connectSource<T>(work: (source: Source) => Promise<T>): Promise<T> {
    return this.#connect(this.#source, (site) =>
      work(this.#draw.readsZooKeeper ? site : { ...site, zookeeper: undefined }),
    );
  }

  async #connect<T>({ brokers, members }: Site, work: (site: Standby) => Promise<T>): Promise<T> {
    const { host } = this.node;
    const client = new KafkaClient({
      host,
      bootstrap: brokers.map(({ name }) => ({ host: name, port: BROKER_PORT })),
      clientId: TOOL_CLIENT_IDS.standby,
      requestTimeoutMs: TIMEOUT_MS,
      retryTimeoutMs: TIMEOUT_MS,
      random: host.random,
      poolResponses: true,
      keepsBroker: true,
    });
    const servers = members.map(({ name }) => ({ host: name, port: CLIENT_PORT }));
    const zookeeper = new LastingZooKeeper(host, { servers, chroot: "" }, {}, TIMEOUT_MS);
    try {
      return await work({ admin: adminOf(client, TIMEOUT_MS), zookeeper });
    } finally {
      await Promise.all([client.close(), zookeeper.close()]);
    }
  }
}

function isStatus(value: unknown): value is StandbyRecord {
  return typeof value === "object" && value !== null && "cutMs" in value;
}
