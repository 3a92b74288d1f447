import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "../../src/lib/prng.ts";
import { ROLES, type Role, type ServerCluster } from "./server-cluster.ts";

export const FAULT_KINDS = ["kill", "bounce", "pause", "stop", "isolate", "partition", "partitionOneWay"] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/**
 * The range of each fault's duration in ms, from brief to well beyond the session and replica lag timeouts.
 */
const DURATIONS_MS: Readonly<Record<FaultKind, readonly [number, number]>> = {
  kill: [500, 8000],
  bounce: [1, 1],
  pause: [200, 8000],
  stop: [1, 3000],
  isolate: [500, 9000],
  partition: [500, 8000],
  partitionOneWay: [500, 8000],
};

const TARGETS = ["any", "any", "controller", "leader"] as const;
const ROLE_SETS: readonly (readonly Role[])[] = [ROLES, ROLES, ["broker"], ["member"]];

export interface Fault {
  readonly kind: FaultKind;
  readonly atMs: number;
  readonly forMs: number;
  readonly who: (typeof TARGETS)[number];
  /** A random number that selects the server. */
  readonly serverChoice: number;
  readonly roles: readonly Role[];
}

export function drawFaults(
  draws: Prng,
  { count, withinMs }: { readonly count: number; readonly withinMs: number },
): Fault[] {
  return Array.from({ length: count }, (): Fault => {
    const kind = draws.pick(FAULT_KINDS);
    const [least, most] = DURATIONS_MS[kind];
    return {
      kind,
      atMs: draws.below(withinMs),
      forMs: draws.between(least, most),
      who: draws.pick(TARGETS),
      serverChoice: draws.below(1000),
      roles: draws.pick(ROLE_SETS),
    };
  }).toSorted((a, b) => a.atMs - b.atMs);
}

export interface Targets {
  readonly controller: () => number | undefined;
  readonly leader: () => number | undefined;
}

/** Injects a round's faults on schedule. Faults may overlap, so the end of one may undo another early. */
export class FaultInjector {
  readonly counts = new Map<FaultKind, number>();
  readonly #cluster: ServerCluster;
  readonly #targets: Targets;

  constructor(cluster: ServerCluster, targets: Targets) {
    this.#cluster = cluster;
    this.#targets = targets;
  }

  /** Resolves when the last fault has ended and the cluster is healed. */
  async run(faults: readonly Fault[]): Promise<void> {
    await Promise.all(faults.map((fault) => this.#one(fault)));
    await this.#cluster.heal();
  }

  async #one({ kind, atMs, forMs, who, serverChoice, roles }: Fault): Promise<void> {
    await sleep(atMs);
    const { servers, network } = this.#cluster;
    const any = 1 + (serverChoice % servers.length);
    const server = (who === "any" ? undefined : this.#targets[who]()) ?? any;
    const other = 1 + (server % servers.length);
    const each = async (act: (role: Role) => unknown): Promise<void> => {
      await Promise.all(roles.map((role) => act(role)));
    };
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    switch (kind) {
      case "kill":
      case "bounce":
        await each((role) => this.#cluster.kill(server, role));
        await sleep(forMs);
        await each((role) => this.#cluster.start(server, role));
        return;
      case "pause":
        await each((role) => this.#cluster.pause(server, role));
        await sleep(forMs);
        await each((role) => this.#cluster.resume(server, role));
        return;
      case "stop":
        // Only the broker: stopping its ZooKeeper member first would delay its shutdown.
        await this.#cluster.stop(server, "broker");
        await sleep(forMs);
        this.#cluster.start(server, "broker");
        return;
      case "isolate":
        await network.isolate(server);
        await sleep(forMs);
        await network.heal();
        return;
      case "partition":
        await network.partition(other, server);
        await network.partition(server, other);
        await sleep(forMs);
        await network.heal();
        return;
      case "partitionOneWay":
        await network.partition(server, other);
        await sleep(forMs);
        await network.heal();
    }
  }
}
