import { copyDisk, restoreDisk } from "./disk-copy.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import { must } from "../../src/lib/assert.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { ORDERS, type Site } from "./site.ts";

export interface FailedDisk {
  readonly of: "broker" | "member";
  readonly id: number;
  /** A vanished disk fails every operation, and is an empty mount point at the next start. */
  readonly how: "full" | "readOnly" | "vanished";
  /** How long each phase of the failure lasts. */
  readonly forMs: number;
}

const FAILURES = { full: "fullDisk", readOnly: "readOnlyDisk", vanished: "deadDisk" } as const;

export function drawFailedDisk(draws: Prng): FailedDisk {
  return {
    of: draws.pick(["broker", "member"] as const),
    id: draws.between(1, 3),
    how: draws.pick(["full", "readOnly", "vanished", "vanished"] as const),
    forMs: draws.pick([50, 1000, 3000, 9000]),
  };
}

export function memberOf({ cluster: { members } }: Site, id: number): SimNode {
  return must(members[(id - 1) % members.length], "member");
}

/** The disk fails under load, a supervisor restarts the process while it is still bad, and then it works again. */
export function failDisk(site: Site, { of, id, how, forMs }: FailedDisk): Promise<void> {
  const { cluster } = site;
  const node = of === "broker" ? cluster.node(id) : memberOf(site, id);
  // Members write only when something changes, such as the list of sessions.
  const hasQuorum = of === "broker" || cluster.members.length > 1;
  const work = async (): Promise<void> => {
    if (hasQuorum) await site.inZooKeeper((client) => client.sync("/"));
    await site.run(forMs);
  };
  return site.underLoad(async () => {
    cluster.injectDiskFailure(node, FAILURES[how], 0);
    await work();
    node.kill();
    if (how === "vanished") {
      node.powerLoss();
      const disk = copyDisk(node);
      node.replace();
      cluster.repairDisk(node);
      await work();
      node.kill();
      restoreDisk(node, disk);
    } else {
      cluster.restart(node);
      await work();
      if (hasQuorum && !node.up) await site.write(ORDERS);
    }
    cluster.recoverFromDiskFailure(node);
  });
}
