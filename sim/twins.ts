import { assert, must } from "../src/lib/assert.ts";
import { partOf } from "./fault-plan.ts";
import type { RunOptions, RunResult } from "./seed-runner.ts";
import { compare } from "./twins/compare.ts";
import { drawCluster, drawFaults } from "./twins/draw.ts";
import type { TwinKind } from "./twins/faults.ts";
import { playSide, type Side } from "./twins/side.ts";
import { Violation } from "./zookeeper/violation.ts";

/** The `twins` world: the same faults with our safeguards, and without them as a stand-in for Apache Kafka. */
export async function runTwins(seed: string, options: RunOptions<TwinKind> = {}): Promise<RunResult> {
  const drawn = drawCluster(seed);
  const shared = { ...options, seed, drawn, plan: partOf(drawFaults(seed), options) };
  const standIn = await playSide({ ...shared, hasSafeguards: false });
  const ours = await playSide({ ...shared, hasSafeguards: true });
  assert(setupOf(ours) === setupOf(standIn), `the sides differ:\n${setupOf(ours)}\n\n${setupOf(standIn)}`);
  options.print?.(setupOf(ours));
  const { partitions, ...shape } = drawn;
  const violations = partitions.flatMap((partition) =>
    compare({
      partition,
      damage: standIn.damage,
      stoppedMs: standIn.stoppedMs,
      ours: must(ours.partitions.get(partition.topic), partition.topic),
      standIn: must(standIn.partitions.get(partition.topic), partition.topic),
    }),
  );
  if (violations[0] !== undefined) {
    const lines = [`${faultsOf(ours)}, in ${JSON.stringify(shape)}`, ...violations.map(({ message }) => message)];
    throw new Violation(violations[0].rule, lines.join("\n  "));
  }
  return {
    hash: `${ours.hash}-${standIn.hash}`,
    events: ours.events + standIn.events,
    endedMs: ours.endedMs + standIn.endedMs,
  };
}

const faultsOf = ({ damage }: Side): string => damage.map(({ description }) => description).join(", and ");
const setupOf = (side: Side): string => `${side.placement}\n${faultsOf(side)}`;
