import type { SimNode } from "../../src/host/sim/node.ts";
import { sleep } from "../../src/host/wait.ts";
import type { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { EnsembleScenario } from "./scenario.ts";

export const BROKER_SESSION = { sessionTimeoutMs: 6000, heartbeat: true } as const;

/** Plays a scenario with the shipped timeouts. */
export function playShipped(
  script: (scenario: EnsembleScenario) => Promise<void>,
  { syncLimit = 2, members = 3, seed = "1", settings = [] as readonly string[] } = {},
): Promise<void> {
  return EnsembleScenario.play(script, {
    seed,
    members,
    initialMembers: members,
    settings: ["tickTime=2000", "initLimit=10", `syncLimit=${syncLimit}`, "preAllocSize=64", ...settings],
  });
}

/** Clients with a broker's session, which keep writing. */
export class Writers {
  expired = 0;
  readonly #scenario: EnsembleScenario;
  readonly #waitingSinceMs = new Map<ZooKeeperClient, number>();
  #longestMs = 0;

  /** Starts several on each node, since each picks its member at random. */
  constructor(scenario: EnsembleScenario, nodes: readonly SimNode[]) {
    this.#scenario = scenario;
    for (const on of [...nodes, ...nodes, ...nodes]) {
      const client = scenario.client(undefined, { ...BROKER_SESSION, on });
      client.listen({ expired: () => (this.expired += 1) });
      void this.#write(client, on);
    }
  }

  /** Includes the writes that are still waiting. */
  get longestWriteMs(): number {
    return Math.max(this.#longestMs, this.#scenario.world.nowMs - Math.min(...this.#waitingSinceMs.values()));
  }

  async #write(client: ZooKeeperClient, { host }: SimNode): Promise<void> {
    for (;;) {
      this.#waitingSinceMs.set(client, this.#scenario.world.nowMs);
      await client.setData("/value", Buffer.from("later"));
      this.#longestMs = this.longestWriteMs;
      this.#waitingSinceMs.delete(client);
      await sleep(host.timers, host.random.below(3000));
    }
  }
}
