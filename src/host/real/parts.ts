import { hostname } from "node:os";
import { BufferPool, FREE_BYTES_MAX } from "../../lib/bytes/buffer-pool.ts";
import { isOperational, plainMessage } from "../../lib/error.ts";
import type { Timers } from "../clock.ts";
import type { Host } from "../host.ts";
import type { Logger } from "../log.ts";
import { scaledTo } from "../memory.ts";
import { Scheduler } from "../scheduler/scheduler.ts";
import { CallbackTimes } from "./process/callbacks.ts";
import { realClock, realTimers } from "./clock.ts";
import { realCpuTimes } from "./process/cpu-times.ts";
import { ConnectionLimit, descriptorCounts, fileCache } from "./files/descriptors.ts";
import { createDisk } from "./disk.ts";
import { realBoot } from "./boot.ts";
import { realFileIdentity } from "./files/file-identity.ts";
import { realHttpClient } from "./http/http-client.ts";
import { RealKerberos } from "./kerberos/kerberos.ts";
import { realMemory } from "./process/memory.ts";
import { createNetwork } from "./net.ts";
import { realRandom } from "./random.ts";
import { withRedirectsOf } from "./http/redirects.ts";
import { SendFile } from "./sockets/send-file.ts";
import { threadedWrites } from "./files/sync-thread.ts";
import { realThreads } from "./threads.ts";
import { realTls } from "./tls/tls.ts";

/** Matches Kafka's exit code when all log directories have failed, and ZooKeeper's ExitCode.UNEXPECTED_ERROR. */
const EXIT_CODE_FAILED = 1;
/** Distinct from Node's own exit codes, so that a supervisor can tell an invariant violation from a crash. */
const EXIT_CODE_BROKEN = 70;

export interface PartOptions {
  /** Keeps other file I/O of the process from delaying fdatasync calls (see sync-thread.ts). */
  readonly dedicatedSyncThread?: boolean;
  /** Replaces the exit code with which `fail` ends the process after an operational error. */
  readonly exitCodeOf?: (reason: Error) => number;
}

export interface RealHost extends Host {
  /** Durations of this host's callbacks. Empty until `begin` is called. */
  readonly callbacks: CallbackTimes;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** This machine's clock, network, disk and threads, around a logger. */
export function assembleHost(logOf: (timers: Timers) => Logger, options: PartOptions = {}): RealHost {
  const callbacks = new CallbackTimes();
  const timers = realTimers(callbacks.enter);
  const log = logOf(timers);
  const disk = fileCache.over(
    createDisk({
      enter: callbacks.enter,
      ...(options.dedicatedSyncThread === true && threadedWrites()),
    }),
  );
  const memory = realMemory();
  const threads = realThreads();
  const netLog = log.child("network");
  const sendFile = new SendFile({ threads, timers, log: netLog }, callbacks.enter);
  const net = createNetwork(callbacks.enter, new ConnectionLimit(netLog), sendFile);
  return {
    callbacks,
    environment: process.env,
    clock: realClock,
    timers,
    scheduler: new Scheduler(realClock, timers),
    net: withRedirectsOf(process.env, net),
    tls: realTls,
    kerberos: new RealKerberos(threads, timers, log.child("kerberos")),
    disk,
    fileIdentity: realFileIdentity,
    boot: realBoot,
    http: realHttpClient({ disk, log, environment: process.env }),
    random: realRandom,
    threads,
    log,
    buffers: new BufferPool({
      freeBytesMax: scaledTo(memory, FREE_BYTES_MAX),
      later: (callback, ms) => setTimeout(callback, ms).unref(),
    }),
    memory,
    cpuTimes: realCpuTimes,
    descriptors: descriptorCounts,
    hostName: hostname(),
    fail(reason) {
      const operational = isOperational(reason);
      if (operational) log.error(`Fatal error, stopping the node: ${plainMessage(reason)}`);
      else log.error("Fatal error, stopping the node: invariant violated", { error: reason });
      process.exit(operational ? (options.exitCodeOf?.(reason) ?? EXIT_CODE_FAILED) : EXIT_CODE_BROKEN);
    },
  };
}
