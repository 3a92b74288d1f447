/** The defaults and limits of a follower's durations, on the command line and in a cluster file. */
export const STANDBY_TIMES = {
  interval: { usual: "5s", least: "100ms" },
  maxLag: { usual: "2m", least: "10s" },
  keep: { usual: "1d", least: "1s" },
} as const;

export const INTERVAL_MS_MAX = 86_400_000;
