// @tier gate
import { expect, onTestFinished, test, vi } from "vitest";
import { copyDisk, restoreDisk } from "../../../../sim/operators/disk-copy.ts";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { backupClusters } from "../../../../test/support/simulated/backup-clusters.ts";
import { withoutVersions } from "../../../../test/support/simulated/old-backup-file.ts";
import { MemoryStorage } from "../../../../test/support/simulated/memory-remote.ts";
import { deletePartitionRecords } from "../../../admin/partitions.ts";
import { alterScramUser } from "../../../kafka/client/admin/scram-users.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { requireManifest } from "../format/manifest.ts";
import { downloadBackup } from "./download.ts";
import { Rclone } from "./rclone.ts";
import { uploadBackup } from "./upload.ts";

/** Faults at every step. test/system/backup-remote.test.ts uses rclone itself, and an S3 server. */

const FILE_OF_U = "/b/topics/2-u/0/00000000000000000000.log";

/** /b has two topics and a user, and has been uploaded. */
async function withUpload() {
  const clusters = await backupClusters({ target: 0 });
  const { source, world, operator } = clusters;
  const storage = new MemoryStorage(operator);
  const remote = storage.folder();
  const host = () => (operator.up ? operator.host : operator.start());
  const beginDownload = (directory: string, from = remote) => downloadBackup(host(), { directory, remote: from });
  const upload = (directory = "/b") => world.settle(uploadBackup(host(), { directory, remote }));
  const backUp = (directory = "/b") => source.succeed(`backup ${directory} --keep 1ms --zookeeper zookeeper:2181`);
  const setPassword = (password: string) =>
    world.settle(
      alterScramUser(source.admin.client, "shop", {
        set: [{ mechanism: "SCRAM-SHA-256", password, iterations: 4096 }],
      }),
    );
  /** By their paths in the directory. JSON is parsed, because the order of its keys may change. */
  const filesIn = (directory: string) => {
    const files = copyDisk(operator).filter(({ path, content }) => path.startsWith(`${directory}/`) && content);
    return Object.fromEntries(
      files.map(({ path, content }) => [
        path.slice(directory.length),
        path.endsWith(".json") ? JSON.parse(String(content)).content : content,
      ]),
    );
  };
  await setPassword("first");
  for (const topic of ["t", "u"]) {
    await source.succeed(`topics create ${topic} --partitions 1`);
    await source.write(topic, "a b");
    await backUp();
  }
  await upload();
  const download = (directory: string, from = remote) => world.settle(beginDownload(directory, from));
  return { ...clusters, storage, backUp, upload, beginDownload, download, setPassword, filesIn };
}

function flipped(content: Buffer | undefined): Buffer {
  const copy = Buffer.from(content ?? "");
  copy.writeUInt8(copy.readUInt8(copy.length - 10) ^ 1, copy.length - 10);
  return copy;
}

test("an upload that stops at any step leaves exactly the earlier or the new backup, and the next one cleans up", async () => {
  const { source, world, storage, backUp, upload, download, setPassword, filesIn } = await withUpload();
  const [earlier, earlierRemote] = [filesIn("/b"), storage.files];
  await world.settle(deletePartitionRecords(source.admin.client, [{ topic: "t", partition: 0, offset: 2 }], 5000));
  for (const topic of ["t", "u"]) await source.write(topic, "c");
  await setPassword("second");
  await backUp();
  expect((await backUp()).stdout).toContain("Pruned 2 records");
  const later = filesIn("/b");
  for (let steps = 0, isOver = false; !isOver; steps++) {
    storage.files = new Map(earlierRemote);
    storage.failAfter(steps);
    isOver = (await upload().catch(ignoreOperational)) !== undefined;
    storage.failAfter(Infinity);
    await download(`/stopped-${steps}`);
    expect([earlier, later]).toContainEqual(filesIn(`/stopped-${steps}`));
    await upload();
    await download(`/resumed-${steps}`);
    expect(filesIn(`/resumed-${steps}`)).toEqual(later);
    // The remote has a marker where the directory has its lock.
    expect(storage.files.size).toBe(Object.keys(later).length);
  }
});

test("a damaged file is never uploaded, and one that the remote has is not read again", async () => {
  const { source, operator, storage, put, backUp, upload } = await withUpload();
  const whileDamaged = async (path: string) => {
    const intact = operator.disk.peek(path) ?? "";
    put(path, flipped(operator.disk.peek(path)));
    return upload().finally(() => put(path, intact));
  };
  expect(await whileDamaged(FILE_OF_U)).toMatchObject({ bytes: 0 });
  await source.write("u", "c");
  await backUp();
  const before = new Map(storage.files);
  for (const path of [FILE_OF_U, "/b/users.json", "/b/backup.json"])
    await expect(whileDamaged(path)).rejects.toMatchObject({ code: "ERR_BACKUP_DAMAGED", file: path });
  expect(storage.files).toEqual(before);
});

test("uploads go on after a run of 0.6.0, which drops the list of versions", async () => {
  const { world, operator, put, backUp, upload, download, filesIn } = await withUpload();
  await backUp();
  const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
  put("/b/backup.json", withoutVersions(manifest));
  await backUp();
  await upload();
  await download("/back");
  expect(filesIn("/back")).toEqual(filesIn("/b"));
});

test("an old copy of the directory is uploaded only once it has all that the remote has", async () => {
  const { source, world, operator, storage, backUp, upload, setPassword } = await withUpload();
  const old = copyDisk(operator);
  const expectRefusal = async (lacking: string) => {
    const before = new Map(storage.files);
    await expect(upload()).rejects.toThrow(`has ${lacking} that /b lacks`);
    expect(storage.files).toEqual(before);
  };
  const uploadAndGoBack = async () => {
    await backUp();
    await upload();
    restoreDisk(operator, old);
  };
  await source.write("t", "c");
  await uploadAndGoBack();
  await expectRefusal("records of t-0");

  await setPassword("second");
  await uploadAndGoBack();
  await backUp();
  await expectRefusal("a version of the metadata");

  // Its file now gets longer than the remote one, but without "c".
  restoreDisk(operator, old);
  await world.settle(deletePartitionRecords(source.admin.client, [{ topic: "t", partition: 0, offset: 3 }], 5000));
  await source.write("t", "d e f");
  await source.succeed("backup /b");
  await expectRefusal("records of t-0");
});

test.each(["download", "start anew"])("after the refusal of an old directory, move it away and %s", async (advice) => {
  const { source, world, operator, storage, backUp, upload, download } = await withUpload();
  const old = copyDisk(operator);
  await source.write("t", "c");
  await backUp();
  const earlier = await upload();
  restoreDisk(operator, old);
  await expect(upload()).rejects.toThrow("Move it away, and either fetch the remote copy with --download or let");
  await world.settle(operator.host.disk.rename("/b", "/away"));
  if (advice === "download") await download("/b");
  await source.write("t", "d");
  await backUp();
  const { path } = await upload();
  expect(path === earlier.path).toBe(advice === "download");
  expect(await download("/d", storage.folder(path))).toMatchObject({
    problems: [],
    backup: { contents: { records: 6 } },
  });
});

test("a download overwrites no other files, and asks which of several backups to take", async () => {
  const { storage, put, backUp, upload, download, filesIn } = await withUpload();
  put("/home/notes", "mine");
  await expect(download("/home")).rejects.toThrow("/home already holds notes");
  await backUp();
  await expect(download("/b")).rejects.toThrow("/b already holds another run of this backup");
  await backUp("/new");
  await expect(download("/new")).rejects.toThrow("/new already holds another backup");
  await expect(download("/empty", storage.folder("remote:kafak"))).rejects.toThrow("holds no backup. Check the path");
  expect(await download("/empty")).toMatchObject({ problems: [] });
  const [first, second] = [await upload(), await upload("/new")];
  expect(await download("/d")).toMatchObject({ choices: [{ path: first.path }, { path: second.path }] });
  await download("/d", storage.folder(first.path));
  expect(filesIn("/d")).toEqual(filesIn("/b"));
});

test("a download names a damaged file and fetches the rest, and an upload replaces a missing one", async () => {
  const { source, storage, backUp, upload, download, filesIn } = await withUpload();
  const damaged = [...storage.files.keys()].filter((path) => /records-2-|backup\.json/.test(path));
  for (const path of damaged) storage.files.set(path, flipped(storage.files.get(path)));
  expect(await download("/d")).toMatchObject({ problems: [expect.stringMatching(/2-u.* is corrupt/)] });
  await source.succeed("backup /d --check --topic t");
  await download("/used");
  await source.succeed("backup /used --topic t");
  for (const path of damaged) storage.files.delete(path);
  await source.succeed("topics trim t --all");
  await source.write("t", "c");
  await backUp();
  expect((await backUp()).stdout).toContain("Pruned 2 records");
  const { bytes } = await upload();
  expect(await download("/d")).toMatchObject({ problems: [], downloaded: { bytes } });
  await source.succeed("backup /d --check");
  expect(filesIn("/d")).toEqual(filesIn("/b"));
  await expect(download("/used")).rejects.toThrow("already holds another run");
});

test("an upload or a download that another upload overtakes stops, and can be repeated", async () => {
  const { source, storage, backUp, upload, download, filesIn } = await withUpload();
  const earlier = new Map(storage.files);
  await source.write("t", "c");
  await backUp();
  await upload();
  const later = storage.files;
  storage.beforeStep = (path) => {
    if (path.includes("records-")) storage.files = later;
  };
  storage.files = new Map(earlier);
  await expect(upload()).rejects.toThrow("Make sure that nothing else writes to it");
  await upload();
  storage.files = new Map(earlier);
  await expect(download("/d")).rejects.toThrow("got a newer upload meanwhile");
  await download("/d");
  expect(filesIn("/d")).toEqual(filesIn("/b"));
});

test.each(["kill", "powerLoss"] as const)("a download survives %s at every disk operation", async (fault) => {
  const { source, world, operator, beginDownload, download, filesIn } = await withUpload();
  const expected = filesIn("/b");
  const run = { isOver: false };
  for (let calls = 1; !run.isOver; calls += shortOrFull(5, 1)) {
    operator.replace();
    const goal = operator.disk.calls + calls;
    void beginDownload("/d").then(() => (run.isOver = true));
    await world.run({ until: () => run.isOver || operator.disk.calls >= goal, withinMs: 60_000 });
    operator[fault]();
    expect(["ERR_BACKUP", 0]).toContain((await source.odradek("backup /d --check")).code);
    await download("/d");
    expect(filesIn("/d")).toEqual(expected);
  }
});

test("a missing rclone is named, and so is a remote that rclone would take for something else", async () => {
  vi.stubEnv("PATH", "/nowhere");
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(new Rclone("/nowhere", {}).list()).rejects.toThrow("rclone is not on the PATH. Install it");
  for (const path of ["", "bucket/kafka", "--config=x:", "s3://bucket", ":s3:bucket", "s3,key=x:bucket"])
    expect(() => new Rclone(path, {})).toThrow("must be NAME:PATH");
});
