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
