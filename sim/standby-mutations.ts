const by = { file: "standby", title: "a short run" } as const;

export const STANDBY_MUTATIONS = [
  {
    name: "a standby's take-over does not finish an interrupted cycle",
    file: "disaster-recovery/standby/journal.ts",
    find: "newest: intact(pending ?? applied)",
    replace: "newest: intact(applied)",
    by: { file: "standby-scenarios", title: "with --force" },
  },
  {
    name: "a standby follows a loss that no config explains",
    file: "disaster-recovery/standby/plan/starts.ts",
    find: "isExplained && sourceStart > before.sourceStart",
    replace: "sourceStart > before.sourceStart",
    by: { file: "standby-mirror-scenarios", title: "a purge that no cut has seen" },
  },
  {
    name: "a standby keeps what a brief change of the policy has purged",
    file: "disaster-recovery/standby/plan/starts.ts",
    find: "[earlier, copy].some(hasRetention)",
    replace: "hasRetention(copy)",
    by: { file: "standby-mirror-scenarios", title: "has changed back" },
  },
  {
    name: "a standby's groups stand at the end of their partitions",
    file: "disaster-recovery/standby/plan/groups.ts",
    find: "return position >= next ? next + offsetGap : position;",
    replace: "return next + offsetGap;",
    by: { file: "standby-scenarios", title: "gaps above" },
  },
  {
    name: "a standby's take-over uses the source's offsets again",
    file: "disaster-recovery/standby/open-topics.ts",
    find: "const target = cutEnd + offsetGap;",
    replace: "const target = cutEnd;",
    by,
  },
  {
    name: "a standby's rescue repeats the cut's records",
    file: "disaster-recovery/standby/rescue.ts",
    find: "atCut === undefined ? START : positionAtEnd(atCut);",
    replace: "START;",
    by,
  },
  {
    name: "a standby splits transactions although its source completes none",
    file: "disaster-recovery/standby/next-cut.ts",
    find: "const keepsWhole = mustWait && !run.reachedCut && !isCompleting;",
    replace: "const keepsWhole = false;",
    by: "standby",
  },
  {
    name: "a standby forgets the earlier readings of the groups' offsets",
    file: "disaster-recovery/standby/next-cut.ts",
    find: "this.#readings.add(run.reading);",
    replace: "if (run.reachedCut) this.#readings.add(run.reading);",
    by: "standby",
  },
  {
    name: "a standby's groups pass output that waits behind an open transaction",
    file: "disaster-recovery/backup/save/reading.ts",
    find: "blocked.has(partitionName(bounds)) ? highWatermark : end",
    replace: "end",
    by: "standby",
  },
  {
    name: "a standby's groups pass output that only the directory has",
    file: "disaster-recovery/standby/next-cut.ts",
    find: "this.#readings.reachedBy(records)",
    replace: "this.#readings.reachedBy(found)",
    by: "standby",
  },
] as const;
