// @tier gate
import { expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { oldBackupFile } from "../../../test/support/simulated/old-backup-file.ts";
import { readVersionFile, requireManifest } from "../backup/format/manifest.ts";

const KINDS = ["acls", "users", "quotas", "groupConfigs"];
const RELEASED = ["ACLs", "users", "quotas", "group configs"].map(
  (what) => `The ${what} were not copied: no response.`,
);
const REWORDED = KINDS.map((kind) => `Failed to back up ${kind}.`);
const byKind = (lines: readonly string[]) => Object.fromEntries(KINDS.map((kind, index) => [kind, lines[index]]));

async function withTopic() {
  const settings = [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ];
  const clusters = await backupClusters({ settings });
  const { source, target, world, operator, put } = clusters;
  for (const site of [source, target]) await site.succeed("topics create t --partitions 1");
  const manifest = () => world.settle(requireManifest(operator.host.disk, "/b"));
  return {
    ...clusters,
    manifest,
    /** Makes the backup that of a run which has read nothing but the topics, and reported this. */
    replaceReport: async (problems: string[], unread?: object) => {
      const reports = [{ topics: null, problems, warnings: [], unread }];
      put("/b/backup.json", oldBackupFile({ ...(await manifest()), readMs: {}, problems, reports }));
    },
    /** The failures that a restore of metadata reports as problems. */
    reported: async (options = "") => {
      const { code, stdout } = await target.odradek(`restore /b --metadata-only --json ${options}`.trim());
      const { problems } = JSON.parse(stdout);
      expect(code).toBe(problems.length === 0 ? 0 : 1);
      return problems.map((line) => line.replace(" Choose another version with --until.", ""));
    },
  };
}

test("a run stores what it failed to read", async () => {
  const { source, target, manifest, reported } = await withTopic();
  for (const site of [source, target]) await site.succeed("topics create u --partitions 1");
  // Only the brokers keep their rights on the cluster.
  await source.succeed("acls add --principal ANONYMOUS --cluster --operation ClusterAction");
  expect((await source.odradek("backup /b")).code).toBe(1);
  const [{ unread }] = (await manifest()).reports;
  expect(Object.keys(unread)).toEqual(["acls", "users", "quotas"]);
  expect(await reported()).toEqual(Object.values(unread));

  await source.odradek("backup /b --topic u");
  expect((await manifest()).reports[0].unread, "a run for another topic keeps the report").toEqual(unread);
});

test.each([
  ["the words of an earlier release", RELEASED, undefined, RELEASED],
  ["other words", REWORDED, byKind(REWORDED), REWORDED],
  ["another problem in the released words", RELEASED, {}, []],
])(
  "a restore finds what is missing from the newest and an older version, with %s",
  async (_, problems, unread, expected) => {
    const { source, manifest, replaceReport, reported } = await withTopic();
    await source.succeed("backup /b");
    await replaceReport(problems, unread);
    expect(await reported()).toEqual(expected);

    const until = new Date((await manifest()).startedMs).toISOString();
    await source.succeed("quotas set --user shop producer_byte_rate=1000");
    await source.succeed("backup /b");
    expect(await reported(`--until ${until}`)).toEqual(expected);
    expect(await reported()).toEqual([]);
  },
);

test("a restore reads the words in a version that an earlier release has filed", async () => {
  const { source, world, operator, put, manifest, replaceReport, reported } = await withTopic();
  await source.succeed("backup /b");
  await replaceReport(RELEASED);
  const { startedMs } = await manifest();
  await source.succeed("quotas set --user shop producer_byte_rate=1000");
  await source.succeed("backup /b");
  const version = await world.settle(readVersionFile(operator.host.disk, "/b", startedMs));
  put(`/b/metadata/${startedMs}.json`, oldBackupFile({ ...version, unread: undefined }));
  expect(await reported(`--until ${new Date(startedMs).toISOString()}`)).toEqual(RELEASED);
});
