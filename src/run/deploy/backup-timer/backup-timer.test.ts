import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { must } from "../../../lib/assert.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { withCompanion } from "../companions/plan.ts";
import { planJson, planLines } from "../plan/describe.ts";
import { planDeploy } from "../plan/plan.ts";
import { risksOf } from "../plan/risks.ts";
import { BACKUP_COMPANION, timerInstance } from "./companion.ts";
import type { InstalledTimer } from "./installed.ts";
import { checkBackupHost } from "./preflight.ts";
import { installTimerScript, removeTimerScript } from "./scripts.ts";
import type { BackupHost } from "./survey.ts";
import { serviceText, timerText } from "./units.ts";

const HOSTS = "1=a 2=b 3=c";
const RCLONE_CONFIG = "[offsite]\npassword = hunter2\n";
const APACHE = "engine: apache\ntarball: k.tgz";
const SECTION = { host: 1, directory: "/mnt/backups", remote: "offsite:kafka", rcloneConfig: "rclone.conf" };
const withBackup = (keys = {}, more = "") =>
  specOf(HOSTS, `backup: ${JSON.stringify({ ...SECTION, ...keys })}\n${more}`);
const [on, off] = [withBackup(), specOf(HOSTS)];

function hostOf(spec: ClusterSpec, backupTimer?: InstalledTimer): BackupHost {
  const backup = must(spec.backup, "section");
  const node = must(spec.nodes[backup.hostId - 1], "host");
  const facts = { ...serverFacts(spec, node.address, node), backupTimer };
  const directory = {
    ...must(facts.directories[0], "directory"),
    path: backup.directory,
    entries: ["cluster-a"],
    space: undefined,
  };
  const found = { otherEntry: undefined, isWritable: true, calendar: "Next elapse: Wed", hasRclone: true };
  return { backup, node, facts, directory, ...found, rcloneConfig: { text: RCLONE_CONFIG } };
}

function installed(spec: ClusterSpec, fingerprint?: string): InstalledTimer {
  const { backup, node } = hostOf(spec);
  return {
    service: serviceText(spec, backup, node, UNITS, fingerprint),
    timer: timerText(backup),
    rcloneConfig: RCLONE_CONFIG,
    releases: fingerprint === undefined ? [] : [fingerprint],
    isUp: true,
    hasLastRunFailed: false,
    isForeign: false,
  };
}

/** `backupTimer` is what the first host has. */
function plan(spec: ClusterSpec, backupTimer?: InstalledTimer, fingerprint?: string) {
  const survey = surveyOf(spec, { running: off, facts: { a: { backupTimer } } });
  const host = spec.backup && hostOf(spec, spec.backup.hostId === 1 ? backupTimer : undefined);
  const target = { spec, units: UNITS, fingerprint };
  const inspection = { instances: () => (host ? [timerInstance(target, host)] : []) };
  return withCompanion([], BACKUP_COMPANION, inspection, target, survey);
}

test.each([
  [{ host: 4 }, "backup.host: there is no host 4"],
  [{ directory: "/opt/kafka/backups" }, "would mix backups with the files in /opt/kafka"],
  [{ schedule: "*:0/15" }, "needs a line such as maxAge"],
  [{ schedule: "daily\nUnit=kafka.service" }, "backup.schedule: expected"],
  [{ keep: 30 }, "backup.keep: expected a duration"],
  [{ remote: "offsite:a\nUser=root" }, "backup.remote: expected"],
  [{ remote: "offsite,secret_access_key=abc:kafka" }, "backup.remote: expected"],
  [{ rcloneConfig: undefined }, "needs a line such as rcloneConfig"],
  [{ remote: undefined }, "needs a line such as remote"],
])("the section refuses %j", (keys, message) => expect(() => withBackup(keys)).toThrow(message));

test("whole transactions are the default on any engine, and preflight says where keep may not do what is meant", () => {
  for (const keys of [{}, { wholeTransactions: true }])
    expect(installed(withBackup(keys)).service).not.toContain("whole");
  expect(installed(withBackup({ wholeTransactions: false })).service).toMatch(
    /^ExecStart=.* --no-whole-transactions$/m,
  );
  const codes = (spec: ClusterSpec) => checkBackupHost(spec, hostOf(spec)).map(({ code }) => code);
  expect(codes(withBackup({}, APACHE))).toEqual([]);
  expect(codes(withBackup({ keep: "6m" }))).toEqual(["backup-keep"]);
});

test("the service runs one command, in which the remote stays one word", () => {
  const spec = withBackup(
    { keep: "30d", remote: String.raw`offsite:%h $& "a\b"` },
    "environment.kafka.NODE_OPTIONS: --inspect",
  );
  const { service = "" } = installed(spec);
  expect(service.match(/^Exec.*/gm)).toEqual([
    'ExecStart=/opt/kafka/bin/odradek backup "/mnt/backups/cluster-{cluster}" --server-config /opt/kafka/config/server.properties ' +
      String.raw`--bootstrap a:9092,b:9092,c:9092 --keep 30d --remote "offsite:%%h $$& \"a\\b\"" ` +
      "--rclone-config /opt/kafka/config/backup-rclone.conf --max-age 3h",
  ]);
  expect(service).toContain("RequiresMountsFor=/opt/kafka /mnt/backups\n");
  expect(service).not.toMatch(/NODE_OPTIONS|Restart|WantedBy/);
});

test("the section changes nothing for brokers and members", () => {
  expect(planDeploy({ spec: on, units: UNITS, release: RELEASE }, surveyOf(on, { running: off }))).toEqual([]);
});

test("the timer is installed, started again, changed, moved and removed", () => {
  const found = installed(on);
  const install = { action: "install", instances: [{ place: { id: 1 } }] };
  expect(plan(off)).toEqual([]);
  expect(plan(on)).toMatchObject([install]);
  expect(plan(on, found)).toEqual([]);
  expect(plan(on, { ...found, isUp: false })).toMatchObject([install]);
  expect(planLines(plan(withBackup({ schedule: "daily" }), found)).join()).toContain("~ OnCalendar: hourly -> daily");
  expect(plan(withBackup({ host: "b" }), found)).toMatchObject([
    { action: "remove", places: [{ id: 1 }], isLast: false },
    { action: "install", instances: [{ place: { id: 2 } }] },
  ]);
  expect(plan(off, found)).toMatchObject([{ action: "remove", isLast: true }]);
  expect(plan(off, { ...found, isForeign: true })).toEqual([]);
});

test("a plan shows that rclone's config changes, but not how", () => {
  const steps = plan(on, { ...installed(on), rcloneConfig: "[offsite]\npassword = hunter1\n" });
  const shown = JSON.stringify([planLines(steps), planJson(steps)]);
  expect(shown).toContain("change /opt/kafka/config/backup-rclone.conf");
  expect(shown).not.toContain("hunter");
});

test("a shorter keep counts as deleting data", () => {
  const risks = (from?: string, to?: string) =>
    risksOf(plan(withBackup({ keep: to }), installed(withBackup({ keep: from }))), surveyOf(on, { running: off }));
  expect(risks("30d", "1w")).toMatchObject([{ kind: "data", from: "30d", to: "1w" }]);
  expect(risks(undefined, "1w")).toMatchObject([{ from: null }]);
  expect([risks("1w", "30d"), risks("1w")]).toEqual([[], []]);
});

test("beside Apache's broker it has programs of its own", () => {
  const apache = withBackup({}, APACHE);
  expect(planJson(plan(apache, installed(on), "new"))).toMatchObject([{ kind: "stage-backup" }, { kind: "backup" }]);
  expect(plan(apache, installed(apache, "new"), "new")).toEqual([]);
  expect(planJson(plan(on, installed(apache, "new")))).toMatchObject([{ kind: "backup" }]);
});

const fit = hostOf(on);
test.each<[string, Partial<BackupHost>]>([
  ["problem: .*does not accept the schedule", { calendar: undefined }],
  ["problem: .*no time in the future", { calendar: "Next elapse: never" }],
  ["problem: .*lacks rclone", { hasRclone: false }],
  ["problem: .*can't be read", { rcloneConfig: { error: "no such file" } }],
  ["problem: .*defines no remote", { rcloneConfig: { text: "[other]\n" } }],
  ["problem: .*has a password", { rcloneConfig: { text: "RCLONE_ENCRYPT_V0:\nabc" } }],
  ["problem: .*holds postgres", { isWritable: false, otherEntry: "postgres" }],
  ["problem: .*not mounted", { directory: { ...fit.directory, missingMount: "/mnt" } }],
  ["problem: .*not written by deploy", hostOf(on, { ...installed(on), isForeign: true })],
  ["warning: .*backup failed", hostOf(on, { ...installed(on), hasLastRunFailed: true })],
  ["warning: .*shares a disk", { directory: { ...fit.directory, space: fit.facts.directories[0]?.space } }],
])("preflight reports %s", (pattern, change) => {
  const findings = checkBackupHost(on, { ...fit, ...change });
  expect(findings.map(({ severity, message }) => `${severity}: ${message}`)).toEqual([expect.stringMatching(pattern)]);
});

test("its scripts are valid bash", () => {
  for (const script of [installTimerScript(on, [], "new"), removeTimerScript(off)])
    expect(() => execFileSync("bash", ["-n"], { input: script.toString() })).not.toThrow();
});
