import { spawn, type ChildProcess } from "node:child_process";
import fs from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { disposableDirectoryOf } from "../../host/real/files/disposable.ts";
import { signalChild } from "../../host/real/process/terminate.ts";
import { isOperational } from "../../lib/error.ts";
import type { FaultState } from "./faults/fault-state.ts";
import { openNodeLog } from "./node-log.ts";
import { DISPOSABLE_DIRECTORY, ONE_THREAD, WITH_FAULTS, type NodeCommand, type NodeReport } from "./node-messages.ts";
import type { NodePaths } from "./node-paths.ts";
import type { ProcessExit } from "./process-exit.ts";

export interface NodeShape {
  /** Whether it has hooks for faults. */
  readonly hasFaults: boolean;
  /** Whether it is its cluster's only node. */
  readonly isAlone: boolean;
}

export interface NodeEnd extends ProcessExit {
  /** The reason that the node reported, with its values escaped. It may have several lines. */
  readonly message: string | undefined;
}

/** libuv's pool is one for both event loops of a node, and serves log reads, flushes and name look-ups. */
const UV_THREADPOOL_SIZE = "8";

/** One run of a node's process. It loads its code, and waits for `start`. */
export class NodeChild {
  readonly pid: number | undefined;
  readonly startedMs = performance.now();
  /** False if the process exited before it served. */
  readonly serving: Promise<boolean>;
  readonly ended: Promise<NodeEnd>;
  readonly #child: ChildProcess;
  readonly #brokerStopped = Promise.withResolvers<void>();
  /** Pending `setFaults` calls, oldest first. */
  readonly #settingFaults: (() => void)[] = [];

  constructor(node: NodePaths, { hasFaults, isAlone }: NodeShape) {
    const log = logOf(node);
    const entry = fileURLToPath(new URL("./node-process.js", import.meta.url));
    const disposable = disposableDirectoryOf(node.serverProperties);
    // A thread costs time and memory. It pays only where other nodes wait for this member's disk.
    const sharesThread = isAlone || disposable !== undefined;
    const flags = [...(hasFaults ? [WITH_FAULTS] : []), ...(sharesThread ? [ONE_THREAD] : [])];
    const args = [node.serverProperties, node.zookeeperProperties, ...flags];
    const child = spawn(process.execPath, [entry, ...args], {
      env: { ...nodeEnvironment(process.env), [DISPOSABLE_DIRECTORY]: disposable },
      stdio: ["ignore", log, log, "ipc"],
      // Its own process group, so that only the supervisor gets signals from a terminal or timeout(1).
      detached: true,
    });
    if (log !== "ignore") fs.closeSync(log);
    this.#child = child;
    this.pid = child.pid;
    let message: string | undefined;
    const serving = Promise.withResolvers<boolean>();
    this.serving = serving.promise;
    this.ended = new Promise((resolve) => {
      const end = (code: number | null, signal: NodeJS.Signals | null): void => {
        serving.resolve(false);
        this.#brokerStopped.resolve();
        resolve({ code, signal, message });
      };
      child.once("exit", end);
      child.once("error", (error) => {
        message ??= error.message;
        // A process that could not be spawned emits no exit event.
        if (child.pid === undefined) end(null, null);
      });
    });
    child.on("message", (report: NodeReport) => {
      if (report.kind === "serving") serving.resolve(true);
      else if (report.kind === "broker stopped") this.#brokerStopped.resolve();
      else if (report.kind === "faults set") this.#settingFaults.shift()?.();
      else message = report.message;
    });
  }

  start(faults: FaultState | undefined): void {
    this.#send({ kind: "start", faults });
  }

  /** Resolves when the faults are in effect, or the process has ended. */
  async setFaults(state: FaultState): Promise<void> {
    const set = new Promise<void>((resolve) => this.#settingFaults.push(resolve));
    this.#send({ kind: "set faults", state });
    await Promise.race([set, this.ended]);
  }

  awaitCommands(): void {
    this.#send({ kind: "await commands" });
  }

  /** Resolves when its broker has left the cluster, or the process has ended. */
  async stopBroker(handOver: boolean): Promise<void> {
    this.#send({ kind: "stop broker", handOver });
    await this.#brokerStopped.promise;
  }

  /** Resolves when the process has ended. */
  async stopMember(): Promise<NodeEnd> {
    this.#send({ kind: "stop member" });
    return this.ended;
  }

  kill(signal: NodeJS.Signals): void {
    signalChild(this.#child, signal);
  }

  #send(command: NodeCommand): void {
    // A send to a process that has just died fails, and its exit is reported anyway.
    if (this.#child.connected) this.#child.send(command, () => undefined);
  }
}

/** A node whose directory is gone is started anyway, and reports what is missing. */
function logOf({ logFile }: NodePaths): number | "ignore" {
  try {
    return openNodeLog(logFile);
  } catch (error) {
    if (!isOperational(error)) throw error;
    return "ignore";
  }
}

const INSPECTOR_OPTION = /(?<!\S)--inspect(?:[-_]port\s+\S+|\S*)/g;

/** Drops inspector options, whose port only one process can have. Others may be needed, as by Yarn's Plug'n'Play. */
export function nodeEnvironment(own: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const options = own["NODE_OPTIONS"]?.replace(INSPECTOR_OPTION, "");
  return { UV_THREADPOOL_SIZE, ...own, NODE_OPTIONS: options };
}
