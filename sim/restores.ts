import { withTripwires } from "../src/host/sim/tripwires.ts";
import { must } from "../src/lib/assert.ts";
import { Prng } from "../src/lib/prng.ts";
import { partOf, type Fault } from "./fault-plan.ts";
import { checkOutcome } from "./restores/check.ts";
import { Operators } from "./restores/operators.ts";
import { MISTAKES, MistakenSite } from "./restores/site.ts";
import type { RunOptions, RunResult } from "./seed-runner.ts";
import { Violation } from "./zookeeper/violation.ts";

/**
 * The `restores` world: one mistake, a producer that never stops, and operators on two machines whose restores overlap, are
 * paused, die and are repeated. Only a run that meets one of those mishaps may fail, so the last one must succeed at once.
 */

export const MISHAP_KINDS = ["kill", "powerLoss", "pause", "overlap", "question", "bounce"] as const;
type Mishap = Fault<(typeof MISHAP_KINDS)[number]>;

export interface Outcome extends RunResult {
  /** How each restore ended. */
  readonly endings: readonly string[];
}

const MISHAPS_MAX = 4;
/** About how many events a replacement takes on its machine. */
const EVENTS_MAX = 380;
/** Long enough for the other machine to take over, and perhaps to finish. */
const PAUSE_MS = [10_000, 11_500] as const;

export function drawMishaps(seed: string): Mishap[] {
  const draws = new Prng(seed).fork("mishaps");
  return Array.from({ length: draws.between(1, MISHAPS_MAX) }, (_, round) => ({
    kind: draws.pick(MISHAP_KINDS),
    round,
    atMs: 0,
    forMs: draws.between(...PAUSE_MS),
    target: draws.pick(["first", "second"]),
    dice: [draws.below(EVENTS_MAX), draws.below(2)],
  }));
}

export function runRestores(seed: string, options: RunOptions<Mishap["kind"]> = {}): Promise<Outcome> {
  return withTripwires(async () => {
    const draws = new Prng(seed).fork("site");
    const { print, onEvent } = options;
    const site = new MistakenSite(draws.pick([1, 2]), seed, { onEvent, ...(print && { print }) });
    const before = await site.makeMistake(draws.pick(MISTAKES));
    const operators = new Operators(site, before.options, print);
    const stopProducer = site.startProducer();
    for (const mishap of partOf(drawMishaps(seed), options)) {
      if (await site.isReplaced(before)) break;
      print?.(`mishap ${JSON.stringify(mishap)}`);
      await suffer(site, operators, mishap);
      await operators.awaitEnd();
      await site.start();
    }
    if (!(await site.isReplaced(before))) {
      const last = operators.begin((await operators.machineWithSavedTopic()) ?? draws.pick(operators.machines));
      await operators.awaitEnd();
      if (last.ending !== "succeeded") throw new Violation("a restore without a mishap succeeds", String(last.ending));
    }
    await checkOutcome(site, before, await stopProducer(), operators);
    const { hash, events, nowMs } = site.world;
    return { hash, events, endedMs: nowMs, endings: operators.runs.map(({ ending }) => String(ending)) };
  });
}

async function suffer(site: MistakenSite, operators: Operators, { kind, target, forMs, dice }: Mishap): Promise<void> {
  const { world, cluster } = site;
  // Once the topic is deleted, a run gets far only where it was saved.
  const isFirst = ((await operators.machineWithSavedTopic())?.name ?? target) === "first";
  const [machine, other] = isFirst ? operators.machines : operators.machines.toReversed();
  const [own, second] = [must(machine, "a machine"), must(other, "another")];
  const [events = 0, choice = 0] = dice;
  const answer = Promise.withResolvers<void>();
  const asked = kind === "question" ? operators.begin(choice === 0 ? own : second, answer.promise) : undefined;
  if (asked !== undefined) await operators.until(() => asked.isAsking || asked.ending !== undefined);
  await operators.afterEvents(operators.begin(own), events);
  switch (kind) {
    case "kill":
    case "powerLoss":
      return operators.crash(own, kind);
    case "pause":
      own.pause();
      if (choice === 1) operators.copyFiles(own, second);
      operators.begin(second);
      await world.run({ forMs });
      return own.resume();
    case "overlap":
      return void operators.begin(choice === 0 ? own : second);
    case "question":
      return answer.resolve();
    case "bounce": {
      const broker = must(cluster.brokers[choice % cluster.brokers.length], "a broker");
      broker.kill();
      await world.run({ forMs: 500 });
      return cluster.restart(broker);
    }
  }
}
