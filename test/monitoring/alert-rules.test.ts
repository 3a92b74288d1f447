import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { NOTABLE_LAG } from "../../src/kafka/broker/group-lag.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { MONITORING, prometheusProgram, shippedRules } from "../support/monitoring/prometheus.ts";

/** Runs promtool's unit tests on the shipped rules, with full scrapes and with compact ones. */

const promtool = prometheusProgram("promtool");
const RULES = shippedRules();

/** Values by series, one a minute, in promtool's notation: `1+2x3` is 1 3 5 7. A lone number lasts the whole test. */
type Series = Readonly<Record<string, string | number>>;

interface Case {
  /** The minute at which `fires` fires, and no earlier. Each of `quiet` must not fire until then. */
  readonly minute: number;
  readonly fires: Series;
  readonly quiet: readonly Series[];
}

/** For a gauge whose healthy value is 0. It may be above that for a little less than the rule waits. */
function aboveZero(metric: string, minute: number): Case {
  return { minute, fires: { [metric]: 1 }, quiet: [{ [metric]: 0 }, { [metric]: `1x${minute - 1} 0` }] };
}

const DAY_S = 86_400;
const LAG = 'kafka_consumergroup_lag{consumergroup="g",topic="t",partition="0"}';
const LAG_SUM = 'kafka_consumergroup_lag_sum{consumergroup="g",topic="t"}';
const LAG_MAX = 'odradek_group_lag_max{consumergroup="g",topic="t"}';
const OFFSET = 'kafka_consumergroup_current_offset{consumergroup="g",topic="t",partition="0"}';
const MEMBERS = 'kafka_consumergroup_members{consumergroup="g"}';
const STUCK = 'odradek_group_stuck_seconds{consumergroup="g",topic="t",partition="0"}';
const UNSTABLE = 'odradek_group_unstable_rebalances{consumergroup="g"}';
const DROPPED = 'odradek_share_group_dropped_total{consumergroup="g",topic="t",partition="0"}';
const FAILED_LOGINS = "kafka_server_socket_server_metrics_failed_authentication_total";
const EXPIRY = "odradek_certificate_expiry_timestamp_seconds";

const controllers = (a: number, b: number, cluster = "main"): Series => ({
  kafka_controller_kafkacontroller_activecontrollercount: a,
  [`kafka_controller_kafkacontroller_activecontrollercount{instance="b",cluster="${cluster}"}`]: b,
});
const builds = (build: string, cluster = "main"): Series => ({
  'odradek_build_info{build="1"}': 1,
  [`odradek_build_info{build="${build}",instance="b",cluster="${cluster}"}`]: 1,
});
const states = (state: string): Series =>
  Object.fromEntries(
    ["standalone", "leader", "follower", "observer", "read-only"].map((each) => [
      `odradek_member_state{state="${each}"}`,
      Number(each === state),
    ]),
  );
const disk = (percent: number): Series => ({ odradek_disk_available_bytes: percent, odradek_disk_size_bytes: 100 });
const heap = (percent: number): Series => ({ odradek_heap_live_bytes: percent, odradek_heap_limit_bytes: 100 });
const groups = (percent: number): Series => ({
  'odradek_state_bytes{kind="groups"}': percent,
  'odradek_state_limit_bytes{kind="groups"}': 100,
});
const files = (open: number): Series => ({ process_open_fds: open, process_max_fds: 1000 });
const scrubbed = (age: number): Series => ({ odradek_scrubber_age_seconds: age, odradek_scrubber_period_seconds: 100 });
const lagReport = (omitted: number, unknown: number | string): Series => ({
  odradek_group_lag_omitted_groups: omitted,
  odradek_group_lag_unknown_offsets: unknown,
});
const event = (metric: string): Case => ({ minute: 3, fires: { [metric]: "0 0 0 1" }, quiet: [{ [metric]: 0 }] });

/** The deadline passes just before minute 10. */
function overdue(copy: string, otherCopy: string): Case {
  const deadline = (instance: string, of = copy) =>
    `odradek_backup_deadline_timestamp_seconds{copy="${of}",instance="${instance}"}`;
  return {
    minute: 15,
    // One of the brokers stops in between.
    fires: { [deadline("a")]: "599x11 stale", [deadline("b")]: 599 },
    quiet: [
      { [deadline("a")]: DAY_S, [deadline("a", otherCopy)]: 599 },
      // A broker that is cut off from ZooKeeper has missed the last run.
      { [deadline("a")]: 599, [deadline("b")]: DAY_S },
      // The operator stops the monitoring.
      { [deadline("a")]: "599x13 stale" },
    ],
  };
}

const WHOLE_CUT_DEADLINE = "odradek_backup_whole_cut_deadline_timestamp_seconds";
const LOCAL_DEADLINE = 'odradek_backup_deadline_timestamp_seconds{copy="local"}';

const CASES: Readonly<Record<string, Case>> = {
  NodeDown: { minute: 2, fires: { up: 0 }, quiet: [{ up: 1 }, { up: "0 0 1" }, { 'up{job="other"}': 0 }] },
  NodeNotReady: { minute: 10, fires: { odradek_ready: 0 }, quiet: [{ odradek_ready: 1 }, { odradek_ready: "0x9 1" }] },
  MixedBuilds: { minute: 120, fires: builds("2"), quiet: [builds("1"), builds("2", "other")] },
  EventLoopLag: {
    minute: 10,
    fires: { nodejs_eventloop_lag_p99_seconds: 0.2 },
    quiet: [{ nodejs_eventloop_lag_p99_seconds: 0.05 }, { nodejs_eventloop_lag_p99_seconds: "5 0x10" }],
  },
  HeapHigh: { minute: 10, fires: heap(81), quiet: [heap(80)] },
  ClientStateHigh: { minute: 5, fires: groups(81), quiet: [groups(80)] },
  OpenFilesHigh: { minute: 15, fires: files(600), quiet: [files(400)] },
  CertificateExpiring: { minute: 60, fires: { [EXPIRY]: 20 * DAY_S }, quiet: [{ [EXPIRY]: 22 * DAY_S }] },
  CertificateAboutToExpire: { minute: 5, fires: { [EXPIRY]: 1 }, quiet: [{ [EXPIRY]: 4 * DAY_S }] },
  LoginsFailing: {
    minute: 6,
    fires: { [FAILED_LOGINS]: "0+4x6" },
    // Old failures, and one mistyped password.
    quiet: [{ [FAILED_LOGINS]: 50 }, { [FAILED_LOGINS]: "0 3x6" }],
  },
  ZooKeeperNoQuorum: { minute: 1, fires: states("read-only"), quiet: ["leader", "follower", "standalone"].map(states) },
  ZooKeeperFollowerMissing: {
    minute: 5,
    fires: { synced_followers: 1, quorum_size: 3 },
    quiet: [{ synced_followers: 2, quorum_size: 3 }, { quorum_size: 3 }],
  },
  NoSingleController: { minute: 2, fires: controllers(0, 0), quiet: [controllers(1, 0), controllers(1, 1, "other")] },
  PartitionsOffline: aboveZero("kafka_controller_kafkacontroller_offlinepartitionscount", 1),
  PartitionsUnderMinIsr: aboveZero("kafka_server_replicamanager_underminisrpartitioncount", 2),
  PartitionsInOneRack: aboveZero("odradek_partitions_in_one_rack", 5),
  PartitionsUnderReplicated: aboveZero("kafka_server_replicamanager_underreplicatedpartitions", 15),
  TransactionHanging: aboveZero("kafka_server_replicamanager_partitionswithlatetransactionscount", 5),
  DiskFillingUp: {
    minute: 1860,
    fires: { odradek_disk_available_bytes: "10000-3x2000" },
    // Slow growth, one large write, and retention that frees space twice or once a day.
    quiet: ["100000-3x2000", "9000x1430 2000x600", "9000-10x719 ".repeat(3).trim(), "9000-6x1439 9000-6x1439"].map(
      (values) => ({ odradek_disk_available_bytes: values }),
    ),
  },
  DiskSpaceLow: { minute: 15, fires: disk(14), quiet: [disk(16)] },
  DiskAlmostFull: { minute: 2, fires: disk(4), quiet: [disk(6)] },
  LogDirectoryFull: aboveZero("odradek_log_directory_full", 1),
  LogDirectoryOffline: aboveZero("kafka_log_logmanager_offlinelogdirectorycount", 1),
  ReplicaDamaged: aboveZero("odradek_damaged_replicas", 15),
  TransactionUndecided: aboveZero("odradek_undecided_replicas", 1),
  RecordsLost: event("odradek_repair_losses_total"),
  UncleanElection: event("kafka_controller_controllerstats_uncleanleaderelections_total"),
  RecordsSetAside: aboveZero("odradek_set_aside_logs", 5),
  ScrubberFoundDamage: event("odradek_scrubber_damage_total"),
  ScrubberCannotRepair: aboveZero("odradek_scrubber_unrepaired_segments", 5),
  ScrubberBehind: { minute: 60, fires: scrubbed(101), quiet: [scrubbed(99)] },
  CompactionFailed: aboveZero("kafka_log_logcleanermanager_uncleanable_partitions_count", 15),
  GroupFallingBehind: {
    minute: 25,
    // The group's coordinator moves in between.
    fires: { [LAG_SUM]: "0x9 21000+100x4 stale", [LAG_SUM.replace("}", ',instance="b"}')]: "_x15 21500+100x15" },
    quiet: [
      { [LAG_SUM]: 20_000 },
      { [LAG_SUM]: "90000-100x30" },
      { [LAG_SUM]: "0+100x30" },
      { [LAG_SUM]: "0x9 90000-100x20" },
    ],
  },
  GroupStalled: {
    minute: 25,
    fires: { [LAG]: "0x9 500x15", [OFFSET]: 7, [MEMBERS]: 1, odradek_group_stuck_seconds: 0 },
    quiet: [
      { [LAG]: 500, [OFFSET]: "7+1x25", [MEMBERS]: 1 },
      { [LAG]: 500, [OFFSET]: 7, [MEMBERS]: 0 },
      // A transaction marker at the end of the partition.
      { [LAG]: 1, [OFFSET]: 7, [MEMBERS]: 1 },
      // The next rule reports this one.
      { [LAG]: 500, [OFFSET]: 7, [MEMBERS]: 1, [STUCK]: 600 },
    ],
  },
  GroupStuck: {
    minute: 5,
    // Two partitions make one alert.
    fires: { [STUCK]: "40 stale 160 stale 280 340", [STUCK.replace('"0"', '"1"')]: "40 stale 160 stale 280 340" },
    quiet: [{ odradek_group_stuck_seconds: 0 }, { [STUCK]: "40 100 stale" }],
  },
  GroupRebalancing: {
    minute: 5,
    fires: { [UNSTABLE]: 12 },
    quiet: [{ odradek_group_unstable_rebalances: 0 }, { [UNSTABLE]: "12x3 stale" }],
  },
  GroupLagIncomplete: { minute: 30, fires: lagReport(1, 0), quiet: [lagReport(0, 0), lagReport(0, "3x20 0x10")] },
  JobsDropped: event(DROPPED),
  DeadLettersFailed: {
    ...event('odradek_share_records_total{event="dead_letter_failed"}'),
    quiet: [
      {
        'odradek_share_records_total{event="dead_letter_failed"}': 0,
        'odradek_share_records_total{event="dead_lettered"}': "0+1x3",
      },
    ],
  },
  StandbyBehind: aboveZero("odradek_standby_overdue", 2),
  StandbyIncomplete: aboveZero("odradek_standby_problems", 5),
  BackupOverdue: overdue("local", "remote"),
  RemoteBackupOverdue: overdue("remote", "local"),
  BackupWholeCutOverdue: {
    minute: 15,
    fires: { [WHOLE_CUT_DEADLINE]: 599, [LOCAL_DEADLINE]: DAY_S },
    quiet: [
      { [WHOLE_CUT_DEADLINE]: DAY_S, [LOCAL_DEADLINE]: DAY_S },
      // The backup itself is overdue, and has its own alert.
      { [WHOLE_CUT_DEADLINE]: 599, [LOCAL_DEADLINE]: 599 },
    ],
  },
  BackupRecordsHeld: aboveZero("odradek_backup_held_topics", 5),
  BackupHasGaps: aboveZero("odradek_backup_gap_topics", 5),
};

/** Whether the alert fires, by minute. */
type Firing = Readonly<Record<number, boolean>>;

type Mode = "full" | "compact";

function samplesOf(values: string | number, minutes: number): string[] {
  return (typeof values === "number" ? `${values}x${minutes}` : values).split(" ").flatMap((term) => {
    const [, first, step = 0, count] = /^(_|[\d.]+)([+-]\d+)?x(\d+)$/.exec(term) ?? [];
    if (count === undefined) return term;
    if (first === "_") return Array(Number(count)).fill("_");
    return Array.from({ length: Number(count) + 1 }, (_, minute) => String(Number(first) + minute * Number(step)));
  });
}

/** The samples that a compact scrape keeps even if other series fill its rankings. */
function compactSamples(series: Series, selector: string, minutes: number): string[] {
  const samples = samplesOf(series[selector], minutes);
  const whileAbove = (least: number, deciding = samples) =>
    samples.map((sample, minute) => (Number(deciding[minute]) > least ? sample : "stale"));
  if (selector.startsWith("odradek_share_group_")) return whileAbove(0);
  if (selector.startsWith("kafka_consumergroup_lag")) return whileAbove(NOTABLE_LAG);
  if (selector.startsWith("kafka_consumergroup_")) return whileAbove(NOTABLE_LAG, samplesOf(series[LAG], minutes));
  return samples;
}

/** One of promtool's test groups. */
function group(mode: Mode, series: Series, firing: Firing): unknown {
  const length = Math.max(...Object.keys(firing).map(Number));
  return {
    interval: "1m",
    input_series: Object.entries(series).map(([selector, values]) => {
      const [, name, own = ""] = /^(\w+)(?:\{(.*)\})?$/.exec(selector) ?? [];
      const target = ['job="odradek-brokers"', 'cluster="main"', 'instance="a"'];
      const labels = [own, ...target.filter((label) => !own.includes(label.replace(/".*/, "")))].filter(Boolean);
      return {
        series: `${name}{${labels.join(",")}}`,
        values: (mode === "compact" ? compactSamples(series, selector, length) : samplesOf(values, length)).join(" "),
      };
    }),
    promql_expr_test: Object.entries(firing).map(([minute, fires]) => ({
      expr: 'count(ALERTS{alertstate="firing"})',
      eval_time: `${minute}m`,
      exp_samples: fires ? [{ labels: "{}", value: 1 }] : [],
    })),
  };
}

test("every rule has a case", () => {
  expect(Object.keys(CASES).map((name) => `Odradek${name}`)).toEqual(RULES.map(({ alert }) => alert));
});

describe.runIf(promtool !== undefined).each<Mode>(["full", "compact"])("promtool, with %s scrapes", (mode) => {
  const directory = temporaryDirectory();
  afterAll(() => directory.remove());

  async function passes(...args: readonly string[]): Promise<void> {
    const { code, stdout, stderr } = await run(promtool ?? "", args);
    expect({ code, output: stdout + stderr }).toEqual({
      code: 0,
      output: expect.stringContaining("SUCCESS") as string,
    });
  }

  /** Loads only this rule, because promtool evaluates all that it has at every minute. */
  function passesTests(alert: string, ...timelines: readonly (readonly [Series, Firing])[]): Promise<void> {
    const [rulesFile, testsFile] = [join(directory.path, "rules.json"), join(directory.path, "tests.json")];
    const rules = RULES.filter((rule) => rule.alert === `Odradek${alert}`);
    const tests = timelines.map(([series, firing]) => group(mode, series, firing));
    writeFileSync(rulesFile, JSON.stringify({ groups: [{ name: alert, rules }] }));
    writeFileSync(testsFile, JSON.stringify({ rule_files: [rulesFile], evaluation_interval: "1m", tests }));
    return passes("test", "rules", testsFile);
  }

  test("accepts the sample configuration and its rules", () =>
    passes("check", "config", "--lint-fatal", join(MONITORING, "prometheus.yml")));

  test.each(Object.entries(CASES))("%s fires when it should, and only then", (alert, { minute, fires, quiet }) =>
    passesTests(
      alert,
      [fires, { [minute - 1]: false, [minute]: true }],
      ...quiet.map((series) => [series, { [minute]: false }] as const),
    ),
  );

  test("a steady lag never fires, although it has no earlier samples at first", () =>
    passesTests("GroupFallingBehind", [{ [LAG_SUM]: 20_000 }, { 9: false, 15: false, 16: false }]));

  test("a growing limit of an unknown lag fires, unless the group never commits", async () => {
    const growing = { [LAG_MAX]: "0x9 21000+100x20" };
    await passesTests("GroupFallingBehind", [
      { ...growing, [LAG]: 500, [OFFSET]: 7 },
      { 24: false, 25: true },
    ]);
    await passesTests("GroupFallingBehind", [growing, { 25: false }]);
  });

  test("two controllers fire like none", () => passesTests("NoSingleController", [controllers(1, 1), { 2: true }]));

  test("dropped jobs fire for an hour, and not again when the coordinator moves", () =>
    passesTests("JobsDropped", [
      { [DROPPED]: "5x70 stale", [DROPPED.replace("}", ',instance="b"}')]: "_x75 5x69 6" },
      { 0: true, 59: true, 61: false, 76: false, 133: false, 145: true },
    ]));

  test("an event after a restart fires, and a failed scrape does not repeat an old one", () =>
    passesTests(
      "RecordsLost",
      [{ odradek_repair_losses_total: "1x1500 0x4 1x5" }, { 1502: false, 1508: true }],
      [{ odradek_repair_losses_total: "1x9 stale 1x1450" }, { 1450: false }],
    ));

  test("a loss before the first scrape fires too, and ends after a day", () =>
    passesTests("RecordsLost", [{ odradek_repair_losses_total: 1 }, { 0: true, 1439: true, 1441: false }]));
});
