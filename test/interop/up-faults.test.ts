import { join } from "node:path";
import { afterAll, beforeAll, describe, test } from "vitest";
import { expectIdenticalReplicas, FaultWorkload, hasFaultClients } from "../support/clusters/fault-workload.ts";
import { freePlace, odradek, up, type Place, type Ready } from "../support/clusters/local-cluster.ts";
import { eventually, type ServerProcess } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/**
 * Kills each node of an `odradek up` cluster in turn, then the ZooKeeper leader, then the controller, while
 * FaultWorkload runs. The tests share the cluster and run in order.
 */

const NODES = [1, 2, 3];

interface Status {
  readonly healthy: boolean;
  readonly nodes: readonly {
    readonly id: number;
    readonly pid: number;
    readonly member: string | null;
    readonly controller: boolean;
  }[];
}

/** Allows for a 6 s session timeout per fault. */
const SLOW = { timeout: 240_000 };

if (!hasFaultClients) reportSkipped("the faults of a cluster of odradek up: it needs kcat and confluent-kafka");

describe.runIf(hasFaultClients)("killing each node", () => {
  let place: Place;
  let running: { readonly process: ServerProcess; readonly ready: Ready };
  let workload: FaultWorkload;

  beforeAll(async () => {
    place = await freePlace();
    running = await up(place);
    workload = await FaultWorkload.begin(running.ready.kafka.join(","));
  }, 120_000);

  afterAll(async () => {
    await workload?.kill();
    await running?.process.stop();
    place?.remove();
  });

  const status = async (): Promise<Status> =>
    JSON.parse((await odradek(["status", "--json", "--dir", place.directory])).stdout) as Status;

  /** Kills a node, then waits until `up` has restarted it and all replicas are in sync. */
  async function kill(node: Status["nodes"][number] | undefined): Promise<void> {
    process.kill(node?.pid ?? 0, "SIGKILL");
    await workload.waitForMore(30);
    await eventually("another process and a healthy cluster", async () => {
      const now = await status();
      return now.healthy && now.nodes.find(({ id }) => id === node?.id)?.pid !== node?.pid;
    });
    await workload.waitForMore(30);
  }

  test("clients make progress after each node is killed", SLOW, async () => {
    await workload.waitForMore(50);
    for (const id of NODES) await kill((await status()).nodes.find((node) => node.id === id));
  });

  test("clients make progress after the ZooKeeper leader is killed", SLOW, async () => {
    await kill((await status()).nodes.find(({ member }) => member === "leader"));
  });

  test("clients make progress after the controller is killed", SLOW, async () => {
    await kill((await status()).nodes.find(({ controller }) => controller));
  });

  test(
    "no acknowledged record is lost or reordered, idempotent writes have no duplicates, and the group reads all without rewinding",
    SLOW,
    async () => {
      await workload.expectNothingLost();
    },
  );

  test("all replicas are identical, and stay so when the cluster has stopped", SLOW, async () => {
    await workload.leave();
    const logDirs = NODES.map((node) => join(place.directory, `node-${node}`, "logs"));
    await expectIdenticalReplicas(logDirs, async () => void (await odradek(["down", "--dir", place.directory])));
  });
});
