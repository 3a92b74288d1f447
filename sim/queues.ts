import { withTripwires } from "../src/host/sim/tripwires.ts";
import { GROUP_METADATA_TOPIC } from "../src/kafka/protocol/internal-topics.ts";
import { must } from "../src/lib/assert.ts";
import { partOf, planEndMs } from "./fault-plan.ts";
import { checkFloors } from "./floors.ts";
import { BrokerFaultInjector, type FaultKind } from "./kafka/faults.ts";
import { Harness, known } from "./kafka/harness.ts";
import { Coordinators } from "./queues/coordinator.ts";
import { drawQueues } from "./queues/draw.ts";
import { JOBS, LETTERS, LOOSE, QUEUE_TOPICS, RECREATED } from "./queues/producers.ts";
import { tapShareRequests } from "./queues/tap.ts";
import { QueuesWork } from "./queues/work.ts";
import type { RunOptions, RunResult } from "./seed-runner.ts";

/** The `queues` world: the cluster and the kinds of faults of `groups`, with two share groups. */

export interface Outcome extends RunResult {
  readonly counts: Readonly<Record<string, number>>;
}

export const QUEUE_AMBUSHES = ["Computed a share assignment", "Loaded groups", "Unloaded groups", "Compacted log"];

export function runQueues(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => run(seed, options));
}

async function run(seed: string, { print, onEvent, ...part }: RunOptions<FaultKind>): Promise<Outcome> {
  const drawn = drawQueues(seed);
  const harness: Harness = new Harness({
    ...drawn,
    seed,
    shape: {
      ...drawn.shape,
      brokerHost: (host, id) => tapShareRequests(host, id, (request) => work.observer(request)),
    },
    topics: [...QUEUE_TOPICS.filter((topic) => topic !== RECREATED.name), LETTERS.name, GROUP_METADATA_TOPIC],
    mayBeUnclean: (topic) => topic === LOOSE.name,
    print,
    onEvent,
  });
  const { world, convergence } = harness;
  const coordinators = new Coordinators(harness, drawn.offsetsPartitions);
  const work = new QueuesWork(harness, drawn.groups, coordinators);
  await work.start();
  harness.startMetadataRefresh(JOBS.name);

  const leader = (): number | undefined => known(harness.checkerClient.partition(JOBS.name, 0)?.leader);
  const coordinator = (): number | undefined => coordinators.of(must(drawn.groups[0], "group").id);
  const faults = new BrokerFaultInjector(harness.faultContext({ leader, coordinator, ambushes: QUEUE_AMBUSHES }));
  faults.begin(partOf(drawn.plan, part), world.nowMs);
  await world.run({ forMs: planEndMs(drawn.plan) });
  harness.endAmbushes();
  faults.heal();
  await work.finish();

  harness.stopMetadataRefresh();
  await world.settle(harness.checkerClient.close());
  await convergence.stopAll();
  const done = { deliveries: work.counts["delivered"] ?? 0, "accepted records": work.counts["accept NONE"] ?? 0 };
  checkFloors({ plan: drawn.plan, injected: faults.injected, work: done }, part);
  return { hash: world.hash, events: world.events, endedMs: world.nowMs, counts: work.counts };
}
