const file = "zookeeper-resignation";

/** The deliberate faults of ZooKeeper's failure handling, which are part of `MUTATIONS`. */
export const ZOOKEEPER_OUTAGE_MUTATIONS = [
  {
    name: "a failed ZooKeeper leader stands in the next election",
    file: "zookeeper/quorum/zab/leader-core.ts",
    find: "this.#hasResigned = true;",
    replace: "",
    by: "ensemble",
  },
  {
    name: "a failed ZooKeeper leader lets members without data elect one of themselves",
    file: "zookeeper/quorum/election/abstention.ts",
    find: "electorate.isCurrentQuorum(this.#behind)",
    replace: "false",
    by: { file, title: "have lost their data" },
  },
  {
    name: "a failed ZooKeeper leader expires the sessions that it cannot hear",
    file: "zookeeper/server/session-clock.ts",
    find: "this.#isRunning = hearsQuorum;",
    replace: "",
    by: { file, title: "expires none of their sessions" },
  },
] as const;
