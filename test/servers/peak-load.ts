import { join } from "node:path";
import { expect } from "vitest";
import { PYTHON } from "../support/client-matrix/drivers/python.ts";
import { eventually, ServerProcess } from "../support/harness/processes.ts";
import { BOOTSTRAP, FAILOVER_MS_MAX } from "./clients.ts";
import type { Deployment } from "./deployment.ts";

export const PEAK_TOPIC = "peak";
const PARTITIONS = 600;
/** More than the records that a partition has under way, so some were sent after the wait began. */
const PASSES = 12;

/** librdkafka producers that saturate the cluster with small acks=all batches. */
export class PeakLoad {
  readonly #site: Deployment;
  readonly #process: ServerProcess;
  #passes = 0;

  private constructor(site: Deployment) {
    this.#site = site;
    const command = [
      PYTHON,
      join(import.meta.dirname, "peak-load.py"),
      BOOTSTRAP,
      PEAK_TOPIC,
      String(PARTITIONS),
      "acknowledged",
    ];
    const [program, ...args] = site.network.admin("setpriv", "--pdeathsig", "KILL", ...command);
    this.#process = new ServerProcess(program, args, {
      cwd: site.path,
      onLine: (line) => {
        if (line === "pass") this.#passes++;
      },
    });
  }

  static async start(site: Deployment): Promise<PeakLoad> {
    const topic = [PEAK_TOPIC, "--partitions", String(PARTITIONS), "--replication-factor", "3"];
    await site.succeed("topics", "create", ...topic, "--bootstrap", BOOTSTRAP);
    return new PeakLoad(site);
  }

  async progress(): Promise<void> {
    const goal = this.#passes + PASSES;
    const isReached = () => {
      if (!this.#process.running) throw new Error(`the producers have exited:\n${this.#process.output.slice(-2000)}`);
      return this.#passes >= goal;
    };
    await eventually(`more records are acknowledged in every partition of ${PEAK_TOPIC}`, isReached, FAILOVER_MS_MAX);
  }

  /** Stops producing, and checks that every acknowledged record is stored at the offset that was acknowledged. */
  async expectNothingLost(): Promise<void> {
    expect(await this.#process.stop()).toBe(0);
    expect(Number(await this.#site.shell("wc -l <acknowledged"))).toBeGreaterThanOrEqual(PASSES * PARTITIONS);
    const firstLost = await this.#site.shell(`
      export LC_ALL=C
      kcat -C -b ${BOOTSTRAP} -t ${PEAK_TOPIC} -e -q -f '%p %o %s\\n' | sort >stored
      sort acknowledged | comm -23 - stored >lost
      head lost`);
    expect(firstLost).toBe("");
  }

  async kill(): Promise<void> {
    await this.#process.stop("SIGKILL");
  }
}
