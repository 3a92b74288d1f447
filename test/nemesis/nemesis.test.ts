import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { SEED_OFFSET } from "../support/harness/seed.ts";
import type { Host } from "../../src/host/host.ts";
import { realHost } from "../../src/host/real/host.ts";
import { Prng } from "../../src/lib/prng.ts";
import { FaultWorkload, hasFaultClients } from "../support/clusters/fault-workload.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { RecordsWorkload } from "./records.ts";
import { ServerCluster } from "./server-cluster.ts";
import { ServerNetwork } from "./server-network.ts";
import { drawFaults, FaultInjector } from "./faults.ts";
import { ZnodesWorkload } from "./znodes.ts";

/**
 * Fault injection on real processes. Three servers, each in its own network namespace, run a ZooKeeper
 * member and a broker. In every round they are killed, stopped, paused and partitioned while the
 * simulation's clients and third-party clients use them. The tests share one cluster and run in order.
 *
 * Invariants:
 * 1. After each round the cluster converges and every client makes progress.
 * 2. No client in this process detects a violation while it runs.
 * 3. The invariants of records.ts, znodes.ts and ../support/clusters/fault-workload.ts hold at the end.
 *
 * NEMESIS_SEED=N repeats a fault schedule (its effects still depend on timing). NEMESIS_ROUNDS=N sets the
 * number of rounds. NEMESIS_KEEP=1 keeps the servers' data and logs.
 */
const SEED = Number(process.env["NEMESIS_SEED"] ?? SEED_OFFSET + 1);
const ROUNDS = Number(process.env["NEMESIS_ROUNDS"] ?? 5);
const FAULTS_PER_ROUND = 4;
const ROUND_MS = 8000;
const CALM_MS = 2000;

const unavailable = await ServerNetwork.unavailableReason();
if (unavailable !== undefined) reportSkipped(`the nemesis of real processes: ${unavailable}`);
if (!hasFaultClients) reportSkipped("other clients in the nemesis: they need kcat and confluent-kafka");

describe.runIf(unavailable === undefined)(`three servers under faults, NEMESIS_SEED=${SEED}`, () => {
  const draws = new Prng(SEED);
  const failures: Error[] = [];
  // A violation that a client detects fails the test instead of ending the process.
  const host: Host = { ...realHost({ logLevel: "silent" }), fail: (reason) => void failures.push(reason) };
  let cluster: ServerCluster;
  let records: RecordsWorkload;
  let znodes: ZnodesWorkload;
  let others: FaultWorkload | undefined;

  beforeAll(async () => {
    cluster = await ServerCluster.start(3);
    records = new RecordsWorkload(cluster, host, draws.fork("records"));
    znodes = new ZnodesWorkload(cluster, host, draws.fork("znodes"));
    await records.begin();
    znodes.begin();
    if (hasFaultClients) others = await FaultWorkload.begin(cluster.bootstrap);
    await waitForRecovery();
  }, 120_000);

  afterAll(async () => {
    await others?.kill();
    await cluster?.remove({ keepFiles: process.env["NEMESIS_KEEP"] !== undefined });
  }, 60_000);

  async function waitForRecovery(): Promise<void> {
    try {
      await Promise.all([records.waitForRecovery(), znodes.waitForRecovery(), others?.waitForMore(20)]);
    } catch (error) {
      throw new Error(`${String(error)}\n${cluster.recentOutput(15)}`, { cause: error });
    }
    expect(failures).toEqual([]);
  }

  test(
    `the cluster converges and all clients make progress after each of ${ROUNDS} rounds of faults`,
    { timeout: ROUNDS * 180_000 },
    async () => {
      const injector = new FaultInjector(cluster, {
        controller: () => records.controller,
        leader: () => records.leader,
      });
      const faults = draws.fork("faults");
      for (let round = 0; round < ROUNDS; round++) {
        await records.refreshMetadata();
        await sleep(CALM_MS);
        await injector.run(drawFaults(faults, { count: FAULTS_PER_ROUND, withinMs: ROUND_MS }));
        await waitForRecovery();
      }
      console.log(
        `seed ${SEED}: ${[...injector.counts].map(([kind, count]) => `${kind} ${count}`).join(", ")}; ` +
          `${records.acknowledged} records acknowledged, ` +
          `${records.read} read, ${znodes.answers} answers of the ensemble`,
      );
    },
  );

  test(
    "third-party clients lose no acknowledged record, idempotent writes have no duplicates, and the group consumes everything",
    { timeout: 240_000 },
    async ({ skip }) => {
      if (others === undefined) return skip();
      await others.expectNothingLost();
      await others.leave();
    },
  );

  test(
    "replicas are identical, and hold the acknowledged and the consumed records in order",
    { timeout: 240_000 },
    async () => {
      await records.stop();
      await znodes.stop();
      for (const server of cluster.servers) await cluster.stop(server, "broker");
      records.check();
    },
  );

  test(
    "ZooKeeper members share one history, which explains every response, watch event and session",
    { timeout: 240_000 },
    async () => {
      await Promise.all(cluster.servers.map((server) => cluster.stop(server, "member")));
      const { transactions, watchEvents } = znodes.check();
      expect(transactions).toBeGreaterThan(500);
      expect(watchEvents).toBeGreaterThan(50);
      expect(failures).toEqual([]);
    },
  );
});
