import { withTripwires } from "../src/host/sim/tripwires.ts";
import { must } from "../src/lib/assert.ts";
import { Prng } from "../src/lib/prng.ts";
import type { RunOptions, RunResult } from "./seed-runner.ts";
import { draw } from "./kafka/draw.ts";
import { drawFailedDisk, failDisk } from "./operators/failed-disk.ts";
import { drawRecreatedTopic, recreateTopic } from "./operators/recreated-topic.ts";
import {
  drawRestoredBroker,
  drawRestoredEnsemble,
  drawRestoredMember,
  restoreBroker,
  restoreEnsemble,
  restoreMember,
} from "./operators/restores.ts";
import { drawRetention, retainBesideTransactions } from "./operators/retention.ts";
import { Site } from "./operators/site.ts";
import { partOf, type Fault } from "./fault-plan.ts";

/**
 * The `operators` world: a sequence of operator actions. After each, the cluster must recover and match the ledger. It
 * is a separate world because a restore turns back epochs, which the other worlds' checks forbid.
 */

/** Each draws its details, and returns them with the function that carries it out. */
const OPERATIONS = {
  failedDisk: operation(drawFailedDisk, failDisk),
  retention: operation(drawRetention, retainBesideTransactions),
  recreatedTopic: operation(drawRecreatedTopic, recreateTopic),
  restoredBroker: operation(drawRestoredBroker, restoreBroker),
  restoredMember: operation(drawRestoredMember, restoreMember),
  restoredEnsemble: operation(drawRestoredEnsemble, restoreEnsemble),
};
type OperationKind = keyof typeof OPERATIONS;
export const OPERATION_KINDS = Object.keys(OPERATIONS) as OperationKind[];

const OPERATIONS_IN_A_RUN = 3;

export interface Outcome extends RunResult {
  readonly operations: readonly { readonly kind: OperationKind; readonly details: unknown }[];
  readonly acknowledged: number;
}

function operation<Details>(
  drawDetails: (draws: Prng) => Details,
  act: (site: Site, details: Details) => Promise<void>,
) {
  return (draws: Prng) => {
    const details = drawDetails(draws);
    return { details, act: (site: Site) => act(site, details) };
  };
}

/** Only the order and the first die matter. */
export function drawOperations(seed: string): Fault<OperationKind>[] {
  const draws = new Prng(seed).fork("operations");
  // A standalone member is the whole ensemble.
  const kinds = OPERATION_KINDS.filter((kind) => kind !== "restoredMember" || draw(seed).shape.members > 1);
  return Array.from({ length: OPERATIONS_IN_A_RUN }, () => ({
    kind: draws.pick(kinds),
    atMs: 0,
    forMs: 0,
    target: "any",
    dice: [draws.next()],
  }));
}

export function runOperators(seed: string, options: RunOptions<OperationKind> = {}): Promise<Outcome> {
  return withTripwires(async () => {
    const { print, onEvent } = options;
    const { world, shape } = draw(seed);
    const site = new Site({ seed, ...world, onEvent, ...(print && { print }) }, shape);
    const operations: Outcome["operations"][number][] = [];
    await site.open();
    for (const { kind, dice } of partOf(drawOperations(seed), options)) {
      const draws = new Prng(must(dice[0], "die"));
      const { details, act } = OPERATIONS[kind](draws);
      print?.(`operation ${kind} ${JSON.stringify(details)}`);
      operations.push({ kind, details });
      await act(site);
      if (draws.chance(1, 2)) await crashWhileRecovering(site, draws);
      await site.healAndCheck();
    }
    const { hash, events, nowMs } = site.world;
    const acknowledged = site.ledger.entries.filter(({ offset }) => offset >= 0).length;
    return { hash, events, endedMs: nowMs, operations, acknowledged };
  });
}

async function crashWhileRecovering(site: Site, draws: Prng): Promise<void> {
  const { cluster } = site;
  for (const node of cluster.machines) cluster.restart(node);
  await site.run(draws.below(draws.pick([50, 500, 3000])));
  for (const node of draws.chance(1, 4) ? cluster.brokers : [draws.pick(cluster.brokers)]) node.kill();
}
