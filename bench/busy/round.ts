import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/lib/assert.ts";
import { REQUEST_MS_MAX } from "../../test/support/busy/replay-connection.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { withCosts } from "../meter.ts";
import { untilWarm } from "../warm-up.ts";
import { withBurners } from "./burners.ts";
import { SETTLE_MS_MAX, type BusyCluster } from "./cluster.ts";
import { demotedBrokers, longestGaps, lostBatches, steadyRate, type Gaps } from "./figures.ts";
import { IsrHistory } from "./isr-history.ts";
import type { Members } from "./members.ts";
import { MetadataWatch } from "./metadata-watch.ts";
import { Producers } from "./producers.ts";
import { percent, say, showProgress } from "./progress.ts";
import { DOWN_SECONDS, REJOIN_SECONDS_MAX, type Scale, type Scenario } from "./scenario.ts";

/** A cluster that cannot sustain the common rate keeps its backlog. */
const BACKLOG_MS_MAX = 30_000;
const STEADY_MS = 6000;
/** A follower that has just joined the ISRs may still hold up writes. */
const AFTER_WHOLE_MS = 3000;

interface Observed {
  /** Batches a second before the kill. */
  readonly rate: number;
  readonly gaps: Gaps;
  /** From the restart; null if some ISRs stayed short. */
  readonly wholeSeconds: number | null;
  readonly shortShare: number;
  /** Partitions whose ISR lost a broker that was not killed. */
  readonly shrunk: number;
  /** Brokers that were demoted while they ran. */
  readonly demoted: number;
}

export interface Round extends Observed {
  readonly expelled: number;
  readonly acknowledged: number;
  readonly lost: number;
}

export async function warmUp({ servers }: BusyCluster, { partitions, warmUpSeconds }: Scale): Promise<void> {
  const metadata = new MetadataWatch(servers.bootstrap, () => undefined);
  const producers = new Producers(metadata, { partitions, rate: Infinity });
  const endProgress = showProgress(producers, () => "warming up");
  try {
    await untilAllWrite(producers);
    await untilWarm(servers, { min: warmUpSeconds / 4, max: warmUpSeconds }, () =>
      withCosts(servers, () => sleep(3000, {})),
    );
  } finally {
    endProgress();
    producers.stop();
    await metadata.stop();
  }
}

/** Kills and restarts one broker under load. */
export async function measureRound(
  cluster: BusyCluster,
  members: Members,
  scenario: Scenario,
  scale: Scale,
): Promise<Round> {
  await cluster.settle();
  await untilConfirmed(members);
  const victim = await cluster.brokerFor(scenario.victim);
  const expelledBefore = members.expelled;
  const expelled = (): number => members.expelled - expelledBefore;
  const isrs = new IsrHistory(victim);
  const metadata = new MetadataWatch(cluster.servers.bootstrap, (broker, reported) =>
    isrs.add(broker, reported, performance.now()),
  );
  const rate = scenario.load === "common" ? scale.commonRate : Infinity;
  const producers = new Producers(metadata, { partitions: scale.partitions, rate });
  const endProgress = showProgress(
    producers,
    () => `${percent(isrs.shortShare)} of ISRs short, ${expelled()} expelled`,
  );
  let observed: Observed;
  try {
    observed = await withBurners(scenario.burners, () => killAndRestart(cluster, victim, producers, isrs));
  } finally {
    endProgress();
    producers.stop();
    await metadata.stop();
  }
  // A member learns that it was expelled only at its next heartbeat.
  await untilConfirmed(members);
  const ends = await cluster.endOffsets(scale.partitions);
  let lost = 0;
  for (const [partition, { offsets }] of producers.acknowledgements.entries())
    lost += lostBatches(offsets, must(ends[partition], "an end offset"));
  return { ...observed, expelled: expelled(), acknowledged: producers.acknowledged, lost };
}

async function killAndRestart(
  cluster: BusyCluster,
  victim: number,
  producers: Producers,
  isrs: IsrHistory,
): Promise<Observed> {
  cluster.takeOutput();
  await untilAllWrite(producers);
  await waitAtMost(BACKLOG_MS_MAX, () => !producers.hasBacklog);
  const steadyMs = performance.now();
  await sleep(STEADY_MS);
  const demoted = new Set(demotedBrokers(cluster.takeOutput()));

  say(`  Killing broker ${victim}`);
  const killedMs = performance.now();
  isrs.killed();
  await Promise.all([cluster.kill(victim), sleep(1000 * DOWN_SECONDS)]);
  for (const broker of demotedBrokers(cluster.takeOutput())) if (broker !== victim) demoted.add(broker);

  say(`  Starting broker ${victim}`);
  const restartedMs = performance.now();
  await waitAtMost(1000 * REJOIN_SECONDS_MAX, () => {
    // Apache Kafka 2.7.1 exits if its earlier session has not expired yet, and systemd would start it again.
    cluster.ensureRunning(victim);
    return isrs.wholeMs !== undefined;
  });
  const { wholeMs, shortShare } = isrs;
  if (wholeMs !== undefined) await sleep(AFTER_WHOLE_MS);
  // Gaps that have begun are measured to their end.
  const watchedMs = performance.now();
  await waitAtMost(REQUEST_MS_MAX, () => producers.haveAllWrittenSince(watchedMs));
  for (const broker of demotedBrokers(cluster.takeOutput())) demoted.add(broker);

  const timeline = { steadyMs, killedMs, restartedMs, endedMs: performance.now() };
  return {
    rate: steadyRate(producers.acknowledgements, timeline),
    gaps: longestGaps(producers.acknowledgements, timeline),
    wholeSeconds: wholeMs === undefined ? null : (wholeMs - restartedMs) / 1000,
    shortShare,
    shrunk: isrs.shrunk.size,
    demoted: demoted.size,
  };
}

async function untilAllWrite(producers: Producers): Promise<void> {
  await eventually("every partition takes writes", () => producers.haveAllWrittenSince(0), SETTLE_MS_MAX);
}

async function untilConfirmed(members: Members): Promise<void> {
  const nowMs = performance.now();
  await eventually("every member's heartbeat succeeds", () => members.areAllConfirmedSince(nowMs), SETTLE_MS_MAX);
}

async function waitAtMost(ms: number, isDone: () => boolean): Promise<void> {
  const deadline = performance.now() + ms;
  while (!isDone() && performance.now() < deadline) await sleep(100);
}
