import { withTripwires } from "../src/host/sim/tripwires.ts";
import type { RunOptions } from "./seed-runner.ts";
import { checkEveryReplica } from "./kafka/check-every-replica.ts";
import { drawProtocolGroup } from "./kafka/consumer-protocol-work.ts";
import { FAULTS_FROM_MS } from "./kafka/draw.ts";
import { BrokerFaultInjector, type FaultKind } from "./kafka/faults.ts";
import { drawGroups } from "./kafka/group-draw.ts";
import { GROUP_AMBUSHES, GROUP_TOPICS, GroupsWork, type GroupsOutcome } from "./kafka/groups-work.ts";
import { Harness } from "./kafka/harness.ts";
import { partOf, planEndMs } from "./fault-plan.ts";
import { checkFloors } from "./floors.ts";

/**
 * The `groups` world: three brokers on ZooKeeper, with groups of both protocols whose members join, leave and commit while
 * faults are injected. After healing, each group must stabilize, read everything and have lost no commit.
 */

export interface Outcome extends GroupsOutcome {
  readonly hash: string;
  readonly events: number;
  /** Simulated time. */
  readonly endedMs: number;
  readonly faults: Readonly<Record<string, number>>;
}

export function runGroups(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => run(seed, options));
}

async function run(seed: string, options: RunOptions<FaultKind>): Promise<Outcome> {
  const drawn = drawGroups(seed);
  const protocolGroup = drawProtocolGroup(seed);
  const plan = partOf(drawn.plan, options);
  const harness = new Harness({
    seed,
    ...drawn,
    shape: { ...drawn.shape, brokerSettings: [...drawn.shape.brokerSettings, ...protocolGroup.brokerSettings] },
    topics: GROUP_TOPICS,
    mayBeUnclean: () => false,
    print: options.print,
    onEvent: options.onEvent,
  });
  const { world, convergence } = harness;
  const consumerGroups = drawn.consumerGroups.map((group) => ({ ...group, commitsLate: true }));
  const work = new GroupsWork(harness, { ...drawn, consumerGroups }, protocolGroup);

  await work.prepare();
  work.start();
  await world.run({ untilMs: Math.max(world.nowMs, FAULTS_FROM_MS) });
  const injector = new BrokerFaultInjector(
    harness.faultContext({ leader: () => work.leader, coordinator: () => work.coordinator, ambushes: GROUP_AMBUSHES }),
  );
  injector.begin(plan);
  await world.run({ untilMs: Math.max(world.nowMs, planEndMs(plan)) });
  harness.endAmbushes();
  injector.heal();
  await convergence.agreed({ preferred: true });
  work.windDown();
  await work.converge();
  await convergence.quiet();
  await work.leave();
  await convergence.quiet();
  await checkEveryReplica(harness);
  await convergence.quiet();

  const [starts, znodes] = [convergence.starts(), convergence.znodes()];
  convergence.checkLogs(znodes, starts);
  harness.stopMetadataRefresh();
  await world.settle(harness.checkerClient.close());
  await convergence.stopAll();
  harness.lastCopies.check();
  convergence.checkLogs(znodes, starts);
  const outcome = work.check();
  const done = {
    "records read": outcome.read,
    "offset commits": outcome.commits,
    "checked offsets": outcome.offsets.checked,
    "comparisons of a coordinator with its log": outcome.comparisons,
  };
  checkFloors({ plan, injected: injector.injected, work: done }, options);
  return {
    ...outcome,
    hash: world.hash,
    events: world.events,
    endedMs: world.nowMs,
    faults: Object.fromEntries(injector.injected),
  };
}
