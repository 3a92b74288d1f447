import { assert, must } from "../../lib/assert.ts";
import { BufferPool } from "../../lib/bytes/buffer-pool.ts";
import type { Prng } from "../../lib/prng.ts";
import { withLevels } from "../log-levels.ts";
import { FileCache } from "../file-cache.ts";
import type { Host } from "../host.ts";
import { memoryOf } from "../memory.ts";
import { Scheduler } from "../scheduler/scheduler.ts";
import { SenderTurns } from "../sender-turns.ts";
import { lifeClock, MachineClock, SimTimers } from "./clock.ts";
import { simHttpClient } from "./http-client.ts";
import { LifeDisk, SimDisk } from "./disk.ts";
import type { Fabric, Machine } from "./fabric.ts";
import { simFileIdentity } from "./file-identity.ts";
import { simKerberos } from "./kerberos.ts";
import { Life, type CurrentTurn } from "./life.ts";
import { LogTail, simLogger } from "./log.ts";
import { endNetwork, SimNetwork } from "./net.ts";
import type { DiskOptions, NodeFailure } from "./options.ts";
import { simRandom } from "./random.ts";
import { eventKinds, type Schedule } from "./schedule.ts";
import { simThreads } from "./threads.ts";
import { SimTls } from "./tls.ts";

export interface NodeOptions {
  readonly schedule: Schedule;
  readonly fabric: Fabric;
  readonly machine: Machine;
  readonly prng: Prng;
  readonly current: CurrentTurn;
  readonly disk: DiskOptions;
  readonly epochMs: number;
  readonly driftPpm: number;
  readonly timerLateMsMax: number;
  readonly pooledBytesMin: number;
  readonly logLinesMax: number;
  readonly print: ((line: string) => void) | undefined;
  onFailure(failure: NodeFailure): void;
}

const WINDOWS_DESCRIPTORS_MAX = 4096;
const SENDER_THREADS = 2;

/**
 * A machine that runs one process at a time. Disk, address, name and clock persist; each process gets its own `host`.
 */
export class SimNode {
  readonly clock: MachineClock;
  readonly disk: SimDisk;
  readonly log: LogTail;
  /** Called after each event in which this node ran, once its microtasks are done. An exception fails the run. */
  readonly afterEvent: (() => void)[] = [];
  readonly #options: NodeOptions;
  readonly #fileIdentity: Host["fileIdentity"];
  #lives = 0;
  #disks = 1;
  /** For the boot id. `machine.boots` also counts changes of address, which the page cache survives. */
  #boots = 1;
  /** Applies from the next start. */
  memory = memoryOf(8 * 2 ** 30);
  #life: Life | undefined;
  #host: Host | undefined;
  #files: LifeDisk | undefined;

  constructor(options: NodeOptions) {
    this.#options = options;
    const { schedule, machine, prng } = options;
    this.clock = new MachineClock({ schedule, epochMs: options.epochMs, driftPpm: options.driftPpm });
    this.disk = new SimDisk({ schedule, prng: prng.fork("disk"), disk: options.disk, wallMs: () => this.clock.wallMs });
    this.#fileIdentity = simFileIdentity(machine, this.disk.files);
    this.log = new LogTail({ nodeName: machine.name, linesMax: options.logLinesMax, print: options.print });
  }

  get name(): string {
    return this.#options.machine.name;
  }

  get address(): string {
    return this.#options.machine.address;
  }

  get up(): boolean {
    return this.#life !== undefined;
  }

  get paused(): boolean {
    return this.#life?.held === true;
  }

  /** Number of processes started so far. */
  get lives(): number {
    return this.#lives;
  }

  /** Disk generation, incremented by `replace`. */
  get disks(): number {
    return this.#disks;
  }

  /** The current process's host. */
  get host(): Host {
    return must(this.#host, `host of ${this.name}: it is down`);
  }

  /** The current process's disk, below the file cache that `host.disk` has on Windows. */
  get systemDisk(): LifeDisk {
    return must(this.#files, `disk of ${this.name}: it is down`);
  }

  /** Resources held by the current process, for leak checks. */
  get resources(): { files: string[]; connections: number; listeners: number } {
    const { fabric, machine } = this.#options;
    return {
      files: [...(this.#files?.openFiles ?? [])].map((file) => file.path),
      connections: [...fabric.ends].filter((end) => end.life === this.#life).length,
      listeners: [...machine.listeners.values()].flat().length,
    };
  }

  /** Starts a new process, powering the machine on if needed. */
  start(): Host {
    assert(this.#life === undefined, `${this.name} is already running`);
    const { schedule, fabric, machine, current, prng, timerLateMsMax, pooledBytesMin } = this.#options;
    this.#lives++;
    const random = prng.fork(`life/${this.#lives}`);
    const life = new Life({
      node: machine.index,
      nodeName: machine.name,
      number: this.#lives,
      schedule,
      current,
      onFail: (failed, reason) => this.#failed(failed, reason),
    });
    if (!machine.on) {
      machine.on = true;
      machine.boots++;
      this.#boots++;
      fabric.retryStalled();
    }
    schedule.note(eventKinds.life, machine.index, 1);
    const files = new LifeDisk({ disk: this.disk, life });
    const log = withLevels(simLogger({ tail: this.log, life, nowUs: () => schedule.nowUs }), "DEBUG");
    this.#life = life;
    this.#files = files;
    const clock = lifeClock(this.clock, random.fork("clock"));
    const timers = new SimTimers({ life, clock: this.clock, random: random.fork("timers"), lateMsMax: timerLateMsMax });
    life.senderTurns = new SenderTurns(timers, SENDER_THREADS);
    this.#host = {
      clock,
      timers,
      scheduler: new Scheduler(clock, timers),
      net: new SimNetwork({ fabric, machine, life }),
      tls: new SimTls(clock, timers),
      disk: this.disk.options.windows ? new FileCache(WINDOWS_DESCRIPTORS_MAX, { windows: true }).over(files) : files,
      fileIdentity: this.#fileIdentity,
      boot: () => Promise.resolve({ id: `${machine.index}:${this.#boots}`, uptimeMs: 0, wallMs: clock.wallMs() }),
      http: simHttpClient,
      kerberos: simKerberos,
      random: simRandom(random.fork("entropy")),
      threads: simThreads(life, random.fork("threads"), this.disk.options.poolSize),
      log,
      // Released buffers are poisoned, so a use after release fails the run.
      buffers: new BufferPool({ poisons: true, bytesMin: pooledBytesMin }),
      memory: this.memory,
      hostName: machine.name,
      fail: (reason) => life.fail(reason),
    };
    return this.#host;
  }

  /** Kills the process as SIGKILL would: the kernel and its page cache survive. Does nothing if the node is down. */
  kill(): void {
    this.#end("process");
  }

  /** Cuts the power. Peers are not notified, and the seed decides what happens to unsynced data. */
  powerLoss(): void {
    const { machine } = this.#options;
    this.#end("power");
    if (!machine.on) return;
    machine.on = false;
    this.disk.losePower();
  }

  /** Powers the machine off and replaces it with one that has the same name and address but an empty disk. */
  replace(): void {
    this.powerLoss();
    this.disk.files.clear();
    this.#disks++;
  }

  /** Suspends the process as SIGSTOP would. The clocks and the kernel keep running. */
  pause(): void {
    if (this.#life === undefined) return;
    this.#note(3);
    this.#life.held = true;
  }

  resume(): void {
    if (this.#life?.held !== true) return;
    this.#note(4);
    this.#life.resume();
  }

  #end(how: "process" | "power"): void {
    const life = this.#life;
    if (life === undefined) return;
    const { fabric, machine } = this.#options;
    this.#note(how === "process" ? 0 : 2);
    life.alive = false;
    this.#life = undefined;
    this.#host = undefined;
    this.#files = undefined;
    endNetwork(fabric, machine, life, how);
    this.disk.endLife(life);
  }

  #failed(life: Life, reason: Error): void {
    this.host.log.error("Fatal error, stopping the node", { error: reason });
    this.kill();
    this.#options.onFailure({ node: this.name, life: life.number, atMs: this.#options.schedule.nowUs / 1000, reason });
  }

  #note(change: number): void {
    this.#options.schedule.note(eventKinds.life, this.#options.machine.index, change);
  }
}
