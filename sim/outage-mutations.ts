const scenario = (title: string) => ({ file: "outage-scenarios", title }) as const;
const handOver = (title: string) => ({ file: "hand-over-scenarios", title }) as const;

/** The deliberate faults of demotion, which are part of `MUTATIONS`. */
export const OUTAGE_MUTATIONS = [
  {
    name: "a woken leader acknowledges its backlog",
    file: "kafka/replication/partition.ts",
    find: 'verdict === "acknowledge"',
    replace: "true",
    by: { file: "pause-scenarios", title: "a replaced leader that wakes without ZooKeeper" },
  },
  {
    name: "a woken leader gets its partitions back without notice",
    file: "kafka/broker/startup/health.ts",
    find: "guards.leadership.onElectionNotice()",
    replace: "undefined",
    by: { file: "pause-scenarios", title: "no acks=1 record is lost when the woken broker" },
  },
  {
    name: "demotion leaves the controller in place",
    file: "kafka/controller/core.ts",
    find: "yield* deposeIfDemoted(state);",
    replace: "",
    by: "outages",
  },
  {
    name: "demotion leaves leaders in place",
    file: "kafka/controller/core.ts",
    find: "yield* handOverFromDemoted(state);",
    replace: "",
    by: "outages",
  },
  {
    name: "demotion lets the high watermark wait for an evicted follower",
    file: "kafka/replication/leader-state.ts",
    find: "follower.caughtUpMs = Number.NEGATIVE_INFINITY;",
    replace: "",
    by: "outages",
  },
  {
    name: "demotion leaves clients with the replaced leader",
    file: "kafka/broker/health/leadership/step-down.ts",
    find: "metadata.learn(elsewhere, controllerId);",
    replace: "",
    by: "outages",
  },
  {
    name: "demotion strikes when all disks are slow",
    file: "kafka/znodes/demotion-policy.ts",
    find: "2 * reports.filter((other) => troubled.includes(other.disk)).length <= reports.length",
    replace: "true",
    by: "outages",
  },
  {
    name: "demotion ends with an immediate return of the leaders",
    file: "kafka/controller/preferred-election.ts",
    find: "if (context.latelyDemoted.has(broker)) continue;",
    replace: "",
    by: scenario("flapping links"),
  },
  {
    name: "demotion comes after the leader has evicted its followers",
    file: "kafka/replication/leader-state.ts",
    find: "timely.length > 1 ? timely : within(Math.max(lagMsMax, lastMsMin))",
    replace: "timely",
    by: scenario("a leader hands over even if"),
  },
  {
    name: "demotion lets an unregistered follower back in",
    file: "kafka/replication/partition.ts",
    find: "demotions.isUnregistered(broker)",
    replace: "false",
    by: scenario("a follower that was evicted"),
  },
  {
    name: "demotion moves the partitions that their leader keeps",
    file: "kafka/controller/leader-election.ts",
    find: "id === leader && hasPartition(keeps, named)",
    replace: "false",
    by: handOver("a leader that is cut from all brokers keeps"),
  },
  {
    name: "demotion leaves a leader without a way to shrink its ISR",
    file: "kafka/broker/startup/health.ts",
    find: "directIsr.writePending()",
    replace: "return",
    by: handOver("two brokers that are cut"),
  },
  {
    name: "demotion takes one full log directory for the whole broker",
    file: "kafka/broker/startup/health.ts",
    find: "full.length === online.length",
    replace: "true",
    by: handOver("a full log directory"),
  },
] as const;
