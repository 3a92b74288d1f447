/** One partition's acknowledged batches, in the order of their responses. Each batch has one record. */
export interface Acknowledgements {
  readonly timesMs: number[];
  readonly offsets: number[];
}

export interface Timeline {
  readonly steadyMs: number;
  readonly killedMs: number;
  readonly restartedMs: number;
  readonly endedMs: number;
}

/** In seconds. */
export interface Gaps {
  readonly steady: number;
  readonly kill: number;
  readonly rejoin: number;
}

/** Batches a second before the kill. */
export function steadyRate(partitions: readonly Acknowledgements[], { steadyMs, killedMs }: Timeline): number {
  let count = 0;
  for (const { timesMs } of partitions) count += timesMs.filter((ms) => ms >= steadyMs && ms < killedMs).length;
  return (1000 * count) / (killedMs - steadyMs);
}

/** The longest times in which a partition acknowledged nothing. A gap that spans the restart belongs to the kill. */
export function longestGaps(partitions: readonly Acknowledgements[], timeline: Timeline): Gaps {
  const gaps = { steady: 0, kill: 0, rejoin: 0 };
  for (const { timesMs } of partitions) {
    let fromMs = timeline.steadyMs;
    for (const toMs of [...timesMs, timeline.endedMs]) {
      if (toMs < fromMs) continue;
      const phase = phaseOf(fromMs, toMs, timeline);
      gaps[phase] = Math.max(gaps[phase], (toMs - fromMs) / 1000);
      fromMs = toMs;
    }
  }
  return gaps;
}

function phaseOf(fromMs: number, toMs: number, { killedMs, restartedMs }: Timeline): keyof Gaps {
  if (toMs <= killedMs) return "steady";
  return fromMs < restartedMs ? "kill" : "rejoin";
}

/** A batch is lost if the log ends before its offset, or if another batch was acknowledged at that offset too. */
export function lostBatches(offsets: readonly number[], endOffset: number): number {
  return offsets.length - new Set(offsets.filter((offset) => offset < endOffset)).size;
}

/** The brokers that Odradek's log reports as demoted. */
export function demotedBrokers(log: string): number[] {
  const lines = log.split("\n").filter((line) => line.includes("Broker is demoted"));
  return lines.flatMap((line) => Array.from(line.matchAll(/broker (\d+): /g), ([, id]) => Number(id)));
}
