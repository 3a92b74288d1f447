import { expect } from "vitest";
import { eventually } from "../support/harness/processes.ts";
import type { Deployment } from "./deployment.ts";
import { ADDRESSES } from "./test-network.ts";

const BOOTSTRAP = `${ADDRESSES[0]}:9092`;
const CONFIGS = { workers: "share.auto.offset.reset=earliest", "eu/readers": "consumer.session.timeout.ms=50000" };

/** A share group and group configs, which a change of the cluster must keep. */
export class Queue {
  readonly #site: Deployment;
  readonly #login: string;
  readonly #options: string;
  readonly #consume: string;

  constructor(site: Deployment, login: readonly string[] = []) {
    this.#site = site;
    this.#login = login.join(" ");
    this.#options = ["--bootstrap", BOOTSTRAP, ...login].join(" ");
    this.#consume = `consume jobs --share-group workers ${this.#options}`;
  }

  /** Leaves one job finished, and one waiting. `whileWorking` runs while the group has a member. */
  async setUp(whileWorking?: () => Promise<void>): Promise<void> {
    const site = this.#site;
    for (const [group, config] of Object.entries(CONFIGS)) await this.#configs(group, `--alter --add-config ${config}`);
    await site.shell(`odradek topics create jobs --partitions 1 ${this.#options}`);
    await site.shell(`echo finished | odradek produce jobs ${this.#options}`);
    const worker = site.start(...this.#consume.split(" "));
    try {
      await eventually("the worker has its job", () => worker.output.includes("finished"));
      await whileWorking?.();
    } finally {
      await worker.stop("SIGINT");
    }
    await site.shell(`echo waiting | odradek produce jobs ${this.#options}`);
  }

  async expectKept(): Promise<void> {
    for (const [group, config] of Object.entries(CONFIGS))
      expect(await this.#configs(group, "--describe")).toContain(config);
    expect(await this.#site.shell(`timeout 60 odradek ${this.#consume} --max 1`)).toBe("waiting\n");
  }

  #configs(group: string, action: string): Promise<string> {
    const entity = `--entity-type groups --entity-name ${group}`;
    return this.#site.shell(`kafka-configs.sh --bootstrap-server ${BOOTSTRAP} ${this.#login} ${entity} ${action}`);
  }
}
