import { family, labels, single, type Family } from "../../lib/metrics.ts";
import type { LogManager } from "../log/manager/log-manager.ts";
import type { Throttle } from "../replication/throttle.ts";

/** Metrics of replicas that move between brokers or log directories. `throttles` is keyed by label value. */
export function moveFamilies(
  throttles: Readonly<Record<string, Throttle>>,
  logs: Pick<LogManager, "futureLogs">,
): Family[] {
  const perThrottle = (read: (throttle: Throttle) => number | undefined) =>
    function* (): Iterable<readonly [string, number]> {
      for (const [name, throttle] of Object.entries(throttles)) {
        const value = read(throttle);
        if (value !== undefined) yield [labels({ throttle: name }), value];
      }
    };
  return [
    family(
      "counter",
      "odradek_replication_throttled_bytes_total",
      "Bytes that counted against a replication throttle",
      perThrottle(({ bytes }) => bytes),
    ),
    family(
      "gauge",
      "odradek_replication_throttle_bytes_per_second",
      "The rate of each replication throttle that is set, by throttle: leader, follower or log_dirs",
      perThrottle(({ bytesPerSecond }) => bytesPerSecond),
    ),
    single(
      "gauge",
      "odradek_log_directory_moves",
      "Replicas that are being moved between log directories",
      () => [...logs.futureLogs].length,
    ),
  ];
}
