import type { DiskWatchLimits } from "../../../host/disk-watch.ts";

/** A fault must last for zookeeper.session.timeout.ms before a role moves, like the silence of a whole machine. */
export interface HealthTiming {
  /** The time between two pings, and between two looks at the disk. */
  readonly tickMs: number;
  /** How long a peer must be silent before it is reported. */
  readonly silentMs: number;
  /** After a gap this long between a peer's responses, the link to it is no longer known to work. */
  readonly lateMs: number;
  /** How long the reports must show a fault. The reports of one fault arrive up to a tick apart. */
  readonly settleMs: number;
  /** How long it may take until a leader that its followers cannot reach is replaced. */
  readonly handOverMs: number;
  /** How long a broker without a ZooKeeper session must hear from no other broker before it refuses writes. */
  readonly isolatedMs: number;
  /** After two ticks that are this far apart, the broker may have been replaced. */
  readonly pauseMs: number;
  readonly disk: DiskWatchLimits;
}

export function healthTiming(sessionTimeoutMs: number): HealthTiming {
  const timeoutMs = Math.max(sessionTimeoutMs, 1200);
  const tickMs = Math.min(500, Math.floor(timeoutMs / 12));
  const settleMs = 2 * tickMs;
  const stalledMs = timeoutMs - settleMs;
  const silentMs = stalledMs - tickMs;
  return {
    tickMs,
    silentMs,
    lateMs: silentMs / 2,
    settleMs,
    handOverMs: 1.5 * timeoutMs,
    isolatedMs: (2 * silentMs) / 3,
    pauseMs: timeoutMs / 2,
    disk: { slowMs: timeoutMs / 3, stalledMs, holdMs: 2 * timeoutMs },
  };
}
