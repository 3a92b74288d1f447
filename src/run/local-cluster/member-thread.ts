import { Worker } from "node:worker_threads";
import type { Logger } from "../../host/log.ts";
import type { LogStyle } from "../../host/real/log-settings.ts";
import { assert } from "../../lib/assert.ts";
import type { OperationalCode } from "../../lib/error-codes.ts";
import { OperationalError } from "../../lib/error.ts";
import type { FamilyType } from "../../lib/metrics.ts";
import { multiline } from "../../lib/text/printable.ts";
import type { Observation } from "../node/metrics-endpoint.ts";
import type { HostFaults } from "./faults/fault-state.ts";
import type { NodeMember, NodeMemberOptions } from "./node-member.ts";

export interface MemberThreadOptions extends NodeMemberOptions {
  /** Without them, the member has no hooks for faults. */
  readonly faults?: HostFaults | undefined;
  readonly logStyle?: LogStyle;
}

export type MemberCommand = "observe" | "stop" | HostFaults;

export type MemberReport =
  /** The response to `observe`. */
  | { readonly kind: "observed"; readonly unready: string | undefined; readonly families: readonly RenderedFamily[] }
  | { readonly kind: "listening" }
  | { readonly kind: "stopped" }
  | { readonly kind: "faults set" }
  /** `code` is undefined for an unexpected error. */
  | { readonly kind: "failed"; readonly code: OperationalCode | undefined; readonly message: string };

const GONE: Observation = { unready: "its thread has exited", families: [] };

interface RenderedFamily {
  readonly name: string;
  readonly type: FamilyType;
  readonly help: string;
  readonly lines: readonly string[];
}

/**
 * A ZooKeeper member in a worker thread, so that it keeps serving while the broker is busy. It has its own event loop
 * and heap, but shares the process's libuv pool.
 */
export class MemberThread implements NodeMember {
  readonly name = "member";
  readonly #worker: Worker;
  /** Resolves with the thread's exit code. After `close`, a DNS look-up may keep the idle thread for longer. */
  readonly ended: Promise<number>;
  /** Pending `observe` calls, oldest first. */
  readonly #pending: ((observation: Observation) => void)[] = [];
  /** Pending `setFaults` calls, oldest first. */
  readonly #settingFaults: (() => void)[] = [];
  #over = false;
  /** Whether its end has been asked for. */
  isClosing = false;

  private constructor(worker: Worker) {
    this.#worker = worker;
    this.ended = new Promise((resolve) => {
      worker.once("exit", resolve).on("message", ({ kind }: MemberReport) => kind === "stopped" && resolve(0));
    });
    worker.on("message", (report: MemberReport) => {
      if (report.kind === "observed") this.#observed(report);
      else if (report.kind === "faults set") this.#settingFaults.shift()?.();
    });
    void this.ended.finally(() => {
      this.#over = true;
      for (const settle of this.#pending.splice(0)) settle(GONE);
    });
  }

  /** Resolves when the member joins elections, or serves standalone. Rejects with the member's start failure. */
  static start(log: Logger, options: MemberThreadOptions): Promise<MemberThread> {
    const worker = new Worker(new URL("./member-worker.js", import.meta.url), { workerData: options });
    const thread = new MemberThread(worker);
    return new Promise((resolve, reject) => {
      worker.once("message", (report: MemberReport) => {
        assert(
          report.kind === "listening" || report.kind === "failed",
          "a member's first report must be the outcome of its start",
        );
        if (report.kind === "listening") {
          // After running out of heap or an uncaught error, the thread cannot log for itself.
          worker.off("error", reject).on("error", (error) => log.error("ZooKeeper member thread failed", { error }));
          resolve(thread);
        } else reject(new OperationalError(report.code ?? "ERR_NODE", multiline(report.message)));
      });
      worker.once("error", reject);
      worker.once("exit", (code) =>
        reject(new Error(`the ZooKeeper member's thread exited with code ${code} during startup`)),
      );
    });
  }

  observe(): Promise<Observation> {
    if (this.#over) return Promise.resolve(GONE);
    return new Promise((resolve) => {
      this.#pending.push(resolve);
      this.#worker.postMessage("observe", []);
    });
  }

  async unready(): Promise<string | undefined> {
    return (await this.observe()).unready;
  }

  /** Resolves when the faults are in effect, or the thread has ended. */
  async setFaults(faults: HostFaults): Promise<void> {
    const set = new Promise<void>((resolve) => this.#settingFaults.push(resolve));
    this.#worker.postMessage(faults, []);
    await Promise.race([set, this.ended]);
  }

  #observed(report: Extract<MemberReport, { readonly kind: "observed" }>): void {
    const families = report.families.map(({ lines, ...family }) => ({ ...family, lines: () => lines }));
    this.#pending.shift()?.({ unready: report.unready, families });
  }

  async close(): Promise<void> {
    this.isClosing = true;
    this.#worker.postMessage("stop", []);
    await this.ended;
  }
}
