const PAUSE = "kafka/coordinators/transaction/pause.ts";
const CUT = "disaster-recovery/backup/save/whole-cut.ts";
const file = "whole-cut-scenarios";

export const WHOLE_CUT_MUTATIONS = [
  {
    name: "a pause lets new transactions begin",
    file: PAUSE,
    find: "if (!begins && !commitsLate)",
    replace: "if (!commitsLate)",
    by: { file, title: "under load" },
  },
  {
    name: "a pause lets transactions commit",
    file: PAUSE,
    find: "if (!begins && !commitsLate)",
    replace: "if (!begins)",
    by: { file, title: "an abandoned pause" },
  },
  {
    name: "a pause does not wait for markers",
    file: PAUSE,
    find: "if (!this.#awaits(isEnding))",
    replace: "",
    by: { file, title: "a commit whose marker" },
  },
  {
    name: "a pause overlooks an unreplicated commit",
    file: PAUSE,
    find: "[value, write?.value]",
    replace: "[value]",
    by: { file, title: "a commit whose marker" },
  },
  {
    name: "a pause can be renewed at once",
    file: PAUSE,
    find: "PAUSE_REST_FACTOR *",
    replace: "0 *",
    by: { file, title: "an abandoned pause" },
  },
  {
    name: "a pause hides a change of coordinator",
    file: PAUSE,
    find: 'if (this.hasMoved) return "moved";',
    replace: "",
    by: { file, title: "a coordinator that takes over" },
  },
  {
    name: "a cut trusts a pause that has expired",
    file: CUT,
    find: "refusalOf(ended) ?? result",
    replace: "result",
    by: { file, title: "a pause that expires" },
  },
  {
    name: "a cut keeps the offsets from before the pause",
    file: CUT,
    find: "await rereadOffsets(transfer, earlier.groups, expected)",
    replace: "earlier.groups",
    by: { file, title: "under load" },
  },
  {
    name: "a cut lacks a topic that was created in the pause",
    file: CUT,
    find: "|| leadersOf(transfer, topology) !== leaders",
    replace: "",
    by: { file, title: "a topic that is created" },
  },
  {
    name: "a paused cut ignores commits behind an open transaction",
    file: CUT,
    find: "if (behind.length === 0) return cut;",
    replace: "return cut;",
    by: { file, title: "commits behind a long" },
  },
] as const;
