import type { BufferPool } from "../lib/bytes/buffer-pool.ts";
import type { Boot } from "./boot.ts";
import type { Clock, Timers } from "./clock.ts";
import type { Disk } from "./disk.ts";
import type { FileIdentity } from "./file-identity.ts";
import type { HttpClient } from "./http-client.ts";
import type { Kerberos } from "./kerberos.ts";
import type { Logger } from "./log.ts";
import type { Memory } from "./memory.ts";
import type { Network } from "./net.ts";
import type { Random } from "./random.ts";
import type { CpuTimes } from "./saturation.ts";
import type { Scheduler } from "./scheduler/scheduler.ts";
import type { Threads } from "./threads.ts";
import type { Tls } from "./tls.ts";

/** A process's open files and sockets, and their limit. Each is undefined where the system does not tell it. */
export interface DescriptorCounts {
  readonly open: number | undefined;
  readonly max: number | undefined;
}

/**
 * A component's only access to the outside: time, network, disk, randomness, threads and logging. `host/real`
 * implements it on this machine, `host/sim` as a seeded simulation of many nodes in one process
 * (docs/internals/host.md).
 */
export interface Host {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Runs on `timers`, so a host that replaces those needs its own. */
  readonly scheduler: Scheduler;
  readonly net: Network;
  readonly tls: Tls;
  readonly kerberos: Kerberos;
  readonly disk: Disk;
  readonly http: HttpClient;
  readonly fileIdentity: FileIdentity;
  readonly boot: () => Promise<Boot>;
  readonly random: Random;
  readonly threads: Threads;
  readonly log: Logger;
  /** Pool for large, short-lived buffers. */
  readonly buffers: BufferPool;
  readonly memory: Memory;
  readonly cpuTimes?: (() => CpuTimes) | undefined;
  readonly descriptors?: (() => DescriptorCounts) | undefined;
  /** The machine's name, as printed by `hostname`. */
  readonly hostName: string;
  /** Stops the node immediately, after an invariant violation or a fatal disk error. Never returns on a real host. */
  fail(reason: Error): void;
}
