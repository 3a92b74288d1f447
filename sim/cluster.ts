import { withTripwires } from "../src/host/sim/tripwires.ts";
import type { RunOptions } from "./hunting.ts";
import { checkEveryReplica } from "./kafka/check-every-replica.ts";
import { draw, FAULTS_FROM_MS } from "./kafka/draw.ts";
import { BrokerTrouble, type FaultKind } from "./kafka/faults.ts";
import { mayBeUnclean, RECORD_TOPICS, RecordsWork, type RecordsOutcome } from "./kafka/records-work.ts";
import { Stage } from "./kafka/stage.ts";
import type { ZnodeHistory } from "./kafka/znode-history.ts";
import { partOf, planEndMs } from "./trouble.ts";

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
  readonly znodes: Omit<ZnodeHistory, "topics" | "states" | "unclean" | "movesCompleted" | "movesCancelled">;
  /** How often a follower was seen with appended bytes that were not written yet. */
  readonly asynchronousAppends: number;
}

export function runCluster(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => run(seed, options));
}

async function run(seed: string, options: RunOptions<FaultKind>): Promise<Outcome> {
  const drawn = draw(seed);
  const plan = partOf(drawn.plan, options);
  const stage = new Stage({
    seed,
    ...drawn,
    topics: RECORD_TOPICS,
    mayBeUnclean: (topic) => mayBeUnclean(drawn, topic),
    print: options.print,
    onEvent: options.onEvent,
  });
  const { world, convergence, invariants } = stage;
  const work = new RecordsWork(stage, drawn);

  await work.makeTopics();
  await world.run({ untilMs: Math.max(world.nowMs, FAULTS_FROM_MS - 1500) });
  work.start();
  const trouble = new BrokerTrouble(stage.scene({ leader: () => work.leader }));
  trouble.begin(plan);
  await world.run({ untilMs: Math.max(world.nowMs, planEndMs(plan)) });
  stage.endAmbushes();
  trouble.heal();
  const healedMs = world.nowMs;
  await convergence.agreed({ preferred: true });
  const convergedWithinMs = world.nowMs - healedMs;
  await work.progress();
  await work.rest();
  await convergence.quiet();
  await checkEveryReplica(stage);

  // Stop all brokers cleanly, and check their disks against everything that clients observed.
  const [starts, znodes] = [convergence.starts(), convergence.znodes()];
  work.check(convergence.checkLogs(znodes, starts));
  stage.endLooking();
  await convergence.stopAll();
  stage.lastCopies.check();
  convergence.checkLogs(znodes, starts);
  // Also check the state changes that the shutdown caused.
  convergence.znodes();
  const { elections, uncleanElections, shrinks, expansions, controllers, topicsMade } = znodes;
  return {
    hash: world.hash,
    events: world.events,
    endedMs: world.nowMs,
    convergedWithinMs,
    faults: Object.fromEntries(trouble.happened),
    ...work.outcome,
    comparisons: invariants.comparisons,
    znodes: { elections, uncleanElections, shrinks, expansions, controllers, topicsMade },
    asynchronousAppends: invariants.asynchronousAppends,
  };
}
