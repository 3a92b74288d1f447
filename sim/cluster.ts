import { withTripwires } from "../src/host/sim/tripwires.ts";
import type { RunOptions } from "./seed-runner.ts";
import { checkEveryReplica } from "./kafka/check-every-replica.ts";
import { draw, FAULTS_FROM_MS } from "./kafka/draw.ts";
import { BrokerFaultInjector, type FaultKind } from "./kafka/faults.ts";
import { mayBeUnclean, RECORD_TOPICS, RecordsWork, type RecordsOutcome } from "./kafka/records-work.ts";
import { Harness } from "./kafka/harness.ts";
import type { ZnodeHistory } from "./kafka/znode-history.ts";
import { partOf, planEndMs } from "./fault-plan.ts";

/**
 * The `cluster` world: three brokers on ZooKeeper, with clients that produce, consume, and create and delete topics.
 * Faults are injected and then healed. The cluster must converge and have kept all its guarantees.
 */

export interface Outcome extends RecordsOutcome {
  readonly hash: string;
  readonly events: number;
  /** Simulated time. */
  readonly endedMs: number;
  readonly convergedWithinMs: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly comparisons: number;
  readonly znodes: Omit<
    ZnodeHistory,
    "topics" | "states" | "unclean" | "pendingOrders" | "movesCompleted" | "movesCancelled"
  >;
  /** How often a follower was seen with appended bytes that were not written yet. */
  readonly asynchronousAppends: number;
}

export function runCluster(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => run(seed, options));
}

async function run(seed: string, options: RunOptions<FaultKind>): Promise<Outcome> {
  const drawn = draw(seed);
  const plan = partOf(drawn.plan, options);
  const harness = new Harness({
    seed,
    ...drawn,
    topics: RECORD_TOPICS,
    mayBeUnclean: (topic) => mayBeUnclean(drawn, topic),
    print: options.print,
    onEvent: options.onEvent,
  });
  const { world, convergence, invariants } = harness;
  const work = new RecordsWork(harness, drawn);

  await work.createTopics();
  await world.run({ untilMs: Math.max(world.nowMs, FAULTS_FROM_MS - 1500) });
  work.start();
  const injector = new BrokerFaultInjector(harness.faultContext({ leader: () => work.leader }));
  injector.begin(plan);
  await world.run({ untilMs: Math.max(world.nowMs, planEndMs(plan)) });
  harness.endAmbushes();
  injector.heal();
  const healedMs = world.nowMs;
  await convergence.agreed({ preferred: true });
  const convergedWithinMs = world.nowMs - healedMs;
  await work.progress();
  await work.stop();
  await convergence.quiet();
  await checkEveryReplica(harness);
  await convergence.quiet();

  // Stop all brokers cleanly, and check their disks against everything that clients observed.
  const [starts, znodes] = [convergence.starts(), convergence.znodes()];
  work.check(convergence.checkLogs(znodes, starts));
  harness.stopMetadataRefresh();
  await convergence.stopAll();
  harness.lastCopies.check();
  convergence.checkLogs(znodes, starts);
  // Also check the state changes that the shutdown caused.
  convergence.znodes();
  const { elections, uncleanElections, shrinks, expansions, controllers, topicsCreated, deletionOrders, namesReused } =
    znodes;
  return {
    hash: world.hash,
    events: world.events,
    endedMs: world.nowMs,
    convergedWithinMs,
    faults: Object.fromEntries(injector.injected),
    ...work.outcome,
    comparisons: invariants.comparisons,
    znodes: {
      elections,
      uncleanElections,
      shrinks,
      expansions,
      controllers,
      topicsCreated,
      deletionOrders,
      namesReused,
    },
    asynchronousAppends: invariants.asynchronousAppends,
  };
}
