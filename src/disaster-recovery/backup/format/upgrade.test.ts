import { readdirSync } from "node:fs";
import { join, posix } from "node:path";
import { listSync } from "tar";
import { expect, test } from "vitest";
import { packageRoot } from "../../../../test/support/harness/package-root.ts";
import { oldBackupFile } from "../../../../test/support/simulated/old-backup-file.ts";
import type { Disk } from "../../../host/disk.ts";
import { World } from "../../../host/sim/world.ts";
import { encodeJson, problemsOf, readManifestFile, readVersionFile, requireManifest } from "./manifest.ts";

const NO_ACLS = "The ACLs were not copied: no response.";
const ACL = {
  resourceType: "Topic",
  name: "t",
  patternType: "Literal",
  principal: "User:a",
  host: "*",
  operation: "All",
  permission: "Allow",
};
/** All that the first release with backups wrote. */
const FIRST = { id: "b", clusterId: "c", startedMs: 50, problems: [], topics: [], users: [], acls: [], quotas: [] };

function withFiles<T>(files: Record<string, Buffer | string>, read: (disk: Disk) => Promise<T>): Promise<T> {
  const world = new World({ seed: 1 });
  const { disk } = world.addNode("operator").host;
  for (const [path, content] of Object.entries(files)) {
    disk.makeDirectorySync(posix.dirname(path));
    const file = disk.openSync(path, "truncate");
    file.writeSync([Buffer.from(content)], 0);
    file.closeSync();
  }
  return world.settle(read(disk));
}

function upgraded(more: object, files: Record<string, string> = {}) {
  return withFiles({ "/b/backup.json": oldBackupFile({ ...FIRST, ...more }), ...files }, (disk) =>
    requireManifest(disk, "/b"),
  );
}

async function upgradedPartition(more: object) {
  const topic = { number: 1, name: "t", topicId: null, seenMs: 50, replicationFactor: 1, configs: {}, inherited: {} };
  const partitions = [{ next: 9, complete: true, files: [], ...more }];
  return (await upgraded({ topics: [{ ...topic, groups: [], partitions }] })).topics[0].partitions[0];
}

test("the first manifest gets every field that is required today", async () => {
  const { problems: _, ...kept } = FIRST;
  expect(await upgraded({})).toStrictEqual({
    ...kept,
    reports: [],
    versions: [50],
    overwrittenMs: 50,
    readMs: { users: 50, passwords: 50, quotas: 50 },
    groupConfigs: [],
  });
});

test("the files of earlier metadata count as versions only if the list is missing", async () => {
  const files = Object.fromEntries(
    ["30.json", "4.json", "60.json", "7.json.tmp"].map((name) => [`/b/metadata/${name}`, ""]),
  );
  expect((await upgraded({}, files)).versions).toEqual([4, 30, 50]);
  const listed = await upgraded({ versions: [30, 40] }, files);
  expect([listed.versions, listed.overwrittenMs]).toEqual([[30, 40], undefined]);
});

test.each([
  ["ACLs", { acls: [ACL] }, ["acls", "users", "passwords", "quotas"]],
  ["ACLs that the last run failed to read", { acls: [ACL], problems: [NO_ACLS] }, ["users", "passwords", "quotas"]],
  ["a user without a password", { users: [{ name: "a", copied: false }] }, ["users", "quotas"]],
  ["a warning", { reports: [{ topics: ["t"], problems: [], warnings: ["The users were not copied."] }] }, ["quotas"]],
  ["stored times", { readMs: { acls: 50 } }, ["acls"]],
])("the times of reading, with %s", async (_, more, kinds) => {
  expect((await upgraded(more)).readMs).toEqual(Object.fromEntries(kinds.map((kind) => [kind, 50])));
});

test("problems without reports become a report for all topics", async () => {
  expect((await upgraded({ problems: [NO_ACLS] })).reports).toEqual([
    { topics: null, problems: [NO_ACLS], warnings: [], unread: { acls: NO_ACLS } },
  ]);
});

test("a report's words say what is unread only if it has no such field", async () => {
  const report = { topics: ["t"], problems: [NO_ACLS], warnings: [] };
  const { reports } = await upgraded({ problems: [NO_ACLS], reports: [report, { ...report, unread: {} }] });
  expect(reports).toEqual([
    { ...report, unread: { acls: NO_ACLS } },
    { ...report, unread: {} },
  ]);
});

test("a standby's cut keeps the problems that no report has", async () => {
  const problems = [NO_ACLS, "t-0 is copied only up to offset 3."];
  const cut = await upgraded({ problems, reports: [{ topics: null, problems: [NO_ACLS], warnings: [] }] });
  expect(problemsOf(cut)).toEqual(problems);
});

test.each([
  [{}, undefined],
  [{ hasTransactions: true }, 9],
  [{ hasTransactions: true, transactionsEnd: 4 }, 4],
])("the transactions of the partition %o end at %s", async (more, end) => {
  expect((await upgradedPartition(more)).transactionsEnd).toBe(end);
});

test("a snapshot is proven only if it says so", async () => {
  const snapshot = { files: [], end: { offset: 1, position: 1 }, sourceEnd: 1 };
  const { snapshots } = await upgradedPartition({ snapshots: [snapshot, { ...snapshot, proven: true }] });
  expect(snapshots?.map(({ proven }) => proven)).toEqual([false, true]);
});

test("an earlier version of the metadata gets what is unread from its words", async () => {
  const old = {
    lastMs: 5,
    readMs: {},
    problems: [NO_ACLS],
    topics: [],
    users: [],
    credentials: [],
    acls: [],
    quotas: [],
  };
  const version = await withFiles({ "/b/metadata/4.json": oldBackupFile(old) }, (disk) =>
    readVersionFile(disk, "/b", 4),
  );
  expect(version).toStrictEqual({ ...old, unread: { acls: NO_ACLS }, groupConfigs: [] });
});

test.each([
  [{ problems: "none" }, "problems"],
  [{ quotas: [7] }, "quotas.0"],
])("an old manifest with %o is damaged", async (more, path) => {
  await expect(upgraded(more)).rejects.toThrow(`/b/backup.json: invalid value at ${path}`);
});

const FIXTURES = join(packageRoot, "test/fixtures");

function releasedManifests(): [name: string, bytes: Buffer][] {
  const found: [string, Buffer][] = [];
  for (const name of readdirSync(FIXTURES).filter((one) => one.endsWith(".tgz")))
    listSync({
      file: join(FIXTURES, name),
      filter: (path) => /(backup|standby-applied|standby-pending)\.json$/.test(path),
      onEntry: (entry) => found.push([`${name}: ${entry.path}`, Buffer.from(entry.bytes())]),
    });
  return found;
}

test.each(releasedManifests())("%s keeps all its content, also when it is written again", async (_, released) => {
  const read = (bytes: Buffer) =>
    withFiles({ "/b/backup.json": bytes }, (disk) => readManifestFile(disk, "/b/backup.json"));
  const { problems = [], reports = [], ...content } = JSON.parse(String(released)).content;
  const manifest = await read(released);
  expect(manifest).toMatchObject(content);
  expect(manifest.reports.slice(0, reports.length)).toMatchObject(reports);
  expect(new Set(problemsOf(manifest))).toEqual(new Set([...problems, ...reports.flatMap((one) => one.problems)]));
  expect(await read(encodeJson(manifest))).toStrictEqual(manifest);
});
