import type { Case } from "./case.ts";
import type { Contestant, ContestantName } from "./contestants/contestant.ts";
import { plan } from "./contestants/plan.ts";
import { warmUp } from "./warm-up.ts";

export interface ClustersOptions {
  /** The cases that a side will run on its cluster. */
  readonly casesOf: (name: ContestantName) => readonly Case[];
  readonly warmUpSecondsMax: number;
  readonly say: (line: string) => void;
}

/** The clusters of one topology. Each is started and warmed up when it is first needed, and then serves every case. */
export class Clusters {
  readonly #topology: Case["topology"];
  readonly #options: ClustersOptions;
  readonly #started = new Map<ContestantName, Promise<Contestant>>();
  readonly #discarded: ContestantName[] = [];

  constructor(topology: Case["topology"], options: ClustersOptions) {
    this.#topology = topology;
    this.#options = options;
  }

  /** A cluster that failed to start is not tried again. */
  get(name: ContestantName): Promise<Contestant> {
    const cluster = this.#started.get(name) ?? this.#start(name);
    this.#started.set(name, cluster);
    return cluster;
  }

  /** The next case that needs this side gets a new cluster. A peer gets only one, because a JVM takes a minute. */
  async discard(cluster: Contestant): Promise<void> {
    this.#started.delete(cluster.name);
    this.#discarded.push(cluster.name);
    await cluster.discard();
  }

  async #start(name: ContestantName): Promise<Contestant> {
    if (name !== "odradek" && this.#discarded.filter((each) => each === name).length > 1)
      throw new Error("left out after two failures");
    if (this.#topology === "none") return plan(name, "plain");
    const { casesOf, warmUpSecondsMax, say } = this.#options;
    const began = performance.now();
    const seconds = (): string => ((performance.now() - began) / 1000).toFixed(0);
    const cluster = await plan(name, this.#topology);
    try {
      cluster.launch();
      await cluster.serving();
    } catch (error) {
      await cluster.discard();
      throw error;
    }
    say(`  ${name} (${this.#topology}) serves after ${seconds()} s`);
    const loads = [...new Set(casesOf(name).flatMap(({ warmWith = [] }) => warmWith))];
    if (loads.length === 0) return cluster;
    // If the failure matters, it shows again in a case, and fails only that one.
    await warmUp(cluster, loads, warmUpSecondsMax).then(
      (share) => say(`  ${name} is warmed up after ${seconds()} s; compilers at ${Math.round(100 * share)} %`),
      (error: unknown) => say(`  Failed to warm up ${name}: ${String(error)}`),
    );
    return cluster;
  }
}
