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
] as const;
