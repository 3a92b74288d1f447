import { appendFileSync, mkdirSync, readFileSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { must } from "../../src/lib/assert.ts";
import { sumOf } from "../../src/lib/collections/lists.ts";
import { eventually, freePort, type ServerProcess } from "../../test/support/harness/processes.ts";
import { settingsOf } from "../busy/cluster.ts";
import { BROKERS } from "../busy/scenario.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { plan } from "../contestants/plan.ts";
import { ACL_SETTINGS } from "../contestants/security.ts";
import { cpuMs, parseStat } from "../processes.ts";
import { isEnding } from "../run-to-exit.ts";
import type { Settings } from "../settings.ts";
import { apacheHeapMib, type Engine, type Size } from "./size.ts";

/** Only one has them, so that a run has both kinds of scrape. */
export const BROKER_WITH_COMPACT_METRICS = 3;
/** The probe's default of 1 ms would add to the CPU time that is compared with Apache's. */
const PROBE_INTERVAL_MS = 10;
/** A broker handles a signal only after its current step. */
const SIGNAL_MS_MAX = 120_000;

export interface Directories {
  readonly logs: string | undefined;
  readonly profiles: string | undefined;
}

/** The CPU time so far, of brokers and ZooKeeper members. */
export interface CpuSeconds {
  /** By process id. */
  readonly running: ReadonlyMap<number, number>;
  /** Includes the brokers that have ended. */
  readonly total: number;
}

/** The processes of one run. */
export class WideCluster {
  readonly engine: Engine;
  readonly size: Size;
  readonly servers: Contestant;
  readonly metricsPorts: readonly number[];
  readonly #directories: Directories;
  readonly #stopped = new Set<number>(BROKERS);

  private constructor(engine: Engine, size: Size, servers: Contestant, ports: number[], directories: Directories) {
    this.engine = engine;
    this.size = size;
    this.servers = servers;
    this.metricsPorts = ports;
    this.#directories = directories;
  }

  static async plan(engine: Engine, size: Size, directories: Directories): Promise<WideCluster> {
    for (const directory of [directories.logs, directories.profiles])
      if (directory !== undefined) mkdirSync(directory, { recursive: true });
    const ports: number[] = [];
    while (ports.length < BROKERS.length) ports.push(await freePort());
    const ours = (index: number): Settings => ({
      "odradek.metrics.host": "127.0.0.1",
      "odradek.metrics.port": must(ports[index], "a port"),
      ...(index + 1 === BROKER_WITH_COMPACT_METRICS && { "odradek.metrics.compact": true }),
    });
    const settings = (index: number): Settings => ({
      ...settingsOf(engine),
      ...ACL_SETTINGS,
      // The ACLs that a failed action leaves must not lock the next one out.
      "super.users": "User:ANONYMOUS",
      "min.insync.replicas": Math.min(2, size.replicas),
      ...(engine === "odradek" && ours(index)),
    });
    return new WideCluster(engine, size, await plan(engine, "apart", { settings }), ports, directories);
  }

  /** The brokers that should be running. */
  get running(): number[] {
    return BROKERS.filter((id) => !this.#stopped.has(id));
  }

  async start(): Promise<void> {
    this.startBrokers();
    this.servers.launch();
    await this.servers.serving();
  }

  /** Starts those that were stopped or have failed. */
  startBrokers(): void {
    if (isEnding()) throw new Error("The benchmark is ending");
    for (const id of BROKERS) {
      if (!this.#stopped.has(id) && this.#broker(id).running) continue;
      this.servers.startNode(this.servers.brokerProcess(id), ["env", ...this.#environment(id)]);
      this.#stopped.delete(id);
    }
  }

  async stop(id: number, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#stopped.add(id);
    await this.#broker(id).stop(signal);
  }

  /** Ends the brokers whose shutdown has not finished. */
  async killStopped(): Promise<void> {
    for (const id of this.#stopped) await this.#broker(id).stop("SIGKILL");
  }

  throwIfBrokerFailed(): void {
    const failed = this.running.find((id) => !this.#broker(id).running);
    if (failed !== undefined)
      throw new Error(`Broker ${failed} has ended:\n${this.#broker(failed).output.slice(-2000)}`);
  }

  pid(id: number): number {
    return must(this.#broker(id).child.pid, `the process of broker ${id}`);
  }

  cpuSeconds(): CpuSeconds {
    const running = new Map(this.servers.roots.map((pid) => [pid, cpuMs(pid) / 1000]));
    // Brokers are the only children of this process that end during an action.
    const ended = parseStat(readFileSync("/proc/self/stat", "utf8")).childCpuSeconds;
    return { running, total: ended + sumOf([...running.values()], (seconds) => seconds) };
  }

  /** Makes each of our brokers log its longest step since the last call. One that exits does so by itself. */
  async probe(): Promise<void> {
    if (this.engine === "odradek")
      await Promise.all(this.#alive.map((id) => this.#signal(id, "SIGUSR2", "loop-probe")));
  }

  /** Writes each broker's profile since the last call, if profiles are wanted. */
  async saveProfiles(name: string): Promise<void> {
    const { profiles } = this.#directories;
    if (profiles === undefined || this.engine !== "odradek") return;
    for (const id of this.#alive) {
      await this.#signal(id, "SIGWINCH", "profile written");
      renameSync(profileFile(profiles, id), join(profiles, `${this.size.topics}-${name}-broker-${id}.cpuprofile`));
    }
    // Writing a profile is a long step, which must not count for the next action.
    await this.probe();
    for (const id of this.#alive)
      this.#broker(id).output = this.#broker(id).output.replaceAll(/^loop-probe .*\n/gm, "");
  }

  /** What each broker has logged since the last call. */
  takeOutput(): Map<number, string> {
    const { logs } = this.#directories;
    const take = (id: number): [number, string] => {
      const { output } = this.#broker(id);
      this.#broker(id).output = "";
      if (logs !== undefined) appendFileSync(join(logs, `${this.engine}-broker-${id}.log`), output);
      return [id, output];
    };
    return new Map(BROKERS.map(take));
  }

  get #alive(): number[] {
    return BROKERS.filter((id) => this.#broker(id).running);
  }

  #broker(id: number): ServerProcess {
    return this.servers.node(this.servers.brokerProcess(id));
  }

  async #signal(id: number, signal: NodeJS.Signals, reply: string): Promise<void> {
    const broker = this.#broker(id);
    const from = broker.output.length;
    broker.child.kill(signal);
    const hasReplied = (): boolean => !broker.running || broker.output.includes(reply, from);
    await eventually(`broker ${id} handles ${signal}`, hasReplied, SIGNAL_MS_MAX);
  }

  #environment(id: number): string[] {
    if (this.engine === "apache") return [`_JAVA_OPTIONS=-Xmx${apacheHeapMib(this.size)}m`];
    const { profiles } = this.#directories;
    const modules = [...(profiles === undefined ? [] : ["./profiler.js"]), "../loop-probe.js"];
    const imports = modules.map((module) => `--import ${import.meta.resolve(module)}`);
    return [
      `NODE_OPTIONS=${process.env["NODE_OPTIONS"] ?? ""} ${imports.join(" ")}`,
      `LOOP_PROBE_INTERVAL_MS=${PROBE_INTERVAL_MS}`,
      ...(profiles === undefined ? [] : [`PROFILE_FILE=${profileFile(profiles, id)}`]),
    ];
  }
}

function profileFile(directory: string, id: number): string {
  return resolve(directory, `broker-${id}.partial`);
}
