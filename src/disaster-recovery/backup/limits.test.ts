// @tier release
import { expect, test } from "vitest";
import { IS_FULL } from "../../../test/support/harness/iterations.ts";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { encodeJson, requireManifest } from "./format/manifest.ts";

const MIB = 1024 * 1024;

/** A backup of two topics. `grown` gives its manifest offsets in `big` with this many characters of metadata. */
async function withBackup() {
  const clusters = await backupClusters({ target: 0 });
  const { source, world, operator } = clusters;
  for (const topic of ["big", "t"]) await source.succeed(`topics create ${topic} --partitions 1`);
  await source.commit("stored", "t", 0);
  await source.succeed("backup /b");
  const read = () => world.settle(requireManifest(operator.host.disk, "/b"));
  const manifest = await read();
  const grown = (mebiChars: number, character = "m"): Buffer => {
    const metadata = character.repeat(MIB);
    manifest.topics[0].groups = Array.from({ length: mebiChars }, (_, n) => ({
      group: `g${n}`,
      partition: 0,
      offset: 0,
      metadata,
    }));
    return encodeJson(manifest);
  };
  return { ...clusters, read, grown };
}

test("writes no manifest that is too long to read", async () => {
  const { grown } = await withBackup();
  expect(() => grown(512)).toThrow("backup.json is left as it was, because it would exceed 512 MiB");
});

test("a backup with the most versions takes no more, and a new directory does", async () => {
  const { source, put, read } = await withBackup();
  const manifest = await read();
  const earlier = Array.from({ length: 99_999 }, (_, ms) => ms);
  put("/b/backup.json", encodeJson({ ...manifest, versions: [...earlier, ...manifest.versions] }));
  await source.succeed("topics create more --partitions 1");
  expect((await source.odradek("backup /b")).stderr).toContain("which is the limit. Back up into a new directory");
  expect((await source.succeed("backup /new")).stdout).toContain("3 topics");
});

test.runIf(IS_FULL)(
  "reads a manifest of more bytes than a string has characters",
  async () => {
    const { source, put, grown } = await withBackup();
    put("/b/backup.json", grown(172, "组"));
    expect((await source.succeed("backup /b --check")).stdout).toContain("173 groups");
  },
  300_000,
);

test.runIf(IS_FULL)(
  "a manifest that is full of offsets takes new records and moved offsets, and names the groups left out",
  async () => {
    const { source, put, grown, read } = await withBackup();
    put("/b/backup.json", grown(480));
    await source.write("t", "a");
    for (const group of ["stored", "new"]) await source.commit(group, "t", 1);
    expect(await source.odradek("backup /b --topic t")).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("Copied 1 new record"),
      stderr: expect.stringContaining("Offsets of 1 group (new) were not copied"),
    });
    expect((await read()).topics[1].groups).toMatchObject([{ group: "stored", offset: 1 }]);
    expect((await source.succeed("backup /new --topic t")).stdout).toContain("2 groups");
  },
  300_000,
);
