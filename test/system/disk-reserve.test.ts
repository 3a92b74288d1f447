import { randomBytes } from "node:crypto";
import { existsSync, statfsSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { Ballast, BALLAST_FILE } from "../../src/host/ballast.ts";
import { realHost } from "../../src/host/real/host.ts";
import { eventually, freePort, run, ServerProcess } from "../support/harness/processes.ts";
import { canMountBtrfs, canMountExt4, canMountSmallDisk, SmallDisk } from "../support/harness/small-disk.ts";

const BIN = resolve(import.meta.dirname, "../../bin");

test.for(["tmpfs", "ext4"] as const)(
  "a broker and its member outlast a full %s",
  { timeout: 120_000 },
  async (type, { skip }) => {
    skip(!(type === "ext4" ? canMountExt4() : canMountSmallDisk()));
    const disk = await SmallDisk.mount(100, type);
    onTestFinished(() => disk.remove());
    const [port, memberPort, metricsPort] = [await freePort(), await freePort(), await freePort()];
    const bootstrap = `127.0.0.1:${port}`;
    const shell = (script: string, input = "") =>
      run(...disk.command("sh", ["-c", `cd ${disk.path} && ${script}`]), { input });
    const odradek = (line: string) => run(`${BIN}/odradek`, [...line.split(" "), "--bootstrap", bootstrap]);
    const get = (path: string) => fetch(`http://127.0.0.1:${metricsPort}/${path}`);
    const untilFull = (value: number) =>
      eventually(`the metric is ${value}`, async () =>
        (await (await get("metrics")).text()).includes(
          `odradek_log_directory_full{directory="${disk.path}/kafka"} ${value}`,
        ),
      );
    await shell("cat >zookeeper.cfg", `dataDir=${disk.path}/zookeeper\nclientPort=${memberPort}`);
    await shell(
      "cat >kafka.cfg",
      `broker.id=1
    listeners=PLAINTEXT://${bootstrap}
    log.dirs=${disk.path}/kafka
    zookeeper.connect=127.0.0.1:${memberPort}
    odradek.metrics.port=${metricsPort}
    group.initial.rebalance.delay.ms=0
    offsets.topic.replication.factor=1`,
    );
    const start = async () => {
      const started = ["zookeeper", "kafka"].map(
        (name) => new ServerProcess(...disk.command(`${BIN}/${name}-server-start.sh`, [`${disk.path}/${name}.cfg`])),
      );
      for (const server of started) onTestFinished(async () => void (await server.stop("SIGKILL")));
      await eventually("the broker serves", () => {
        for (const server of started) if (!server.running) throw new Error(server.output);
        return get("ready").then(
          ({ ok }) => ok,
          () => false,
        );
      });
      return started;
    };
    const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });
    const send = async (topic: string, values: readonly string[], retries = 0) => {
      const producer = kafka.producer({ retry: { retries, maxRetryTime: 300 } });
      await producer.connect();
      try {
        for (const value of values) await producer.send({ topic, messages: [{ value }] });
      } finally {
        await producer.disconnect();
      }
    };
    const megabytes = (length: number) => Array.from({ length }, () => "x".repeat(1_000_000));
    const read = async (count: number) =>
      (await odradek(`consume small --group g --from-beginning --max ${count}`)).stdout;

    let servers = await start();
    for (const topic of ["big", "small"]) await odradek(`topics create ${topic}`);
    await send("small", ["a"]);
    const producers = await Promise.allSettled(Array.from({ length: 8 }, () => send("big", megabytes(100))));
    for (const one of producers) expect(one).toMatchObject({ reason: { message: expect.stringContaining("in-sync") } });
    await untilFull(1);
    expect((await get("ready")).status).toBe(200);
    expect(await odradek("status")).toMatchObject({ code: 1, stdout: expect.stringContaining("disk full") });
    expect(await read(1)).toBe("a\n");
    await Promise.all([send("small", ["b"], 1000), odradek("topics alter big --set retention.ms=1")]);

    // Something else takes the last byte: first while they run, and then after a crash.
    await odradek("topics alter big --unset retention.ms");
    await send("big", megabytes(30));
    // After a large write has failed, ext4 may still have a few blocks for small ones.
    const fillCommand =
      "cat /dev/zero >>other; sync -f .; cat /dev/zero >>other; sync -f .; dd if=/dev/zero of=other bs=1k oflag=append,sync conv=notrunc";
    const fill = async () => expect((await shell(fillCommand)).stderr).toContain("No space");
    await fill();
    await untilFull(1);
    expect(await read(1)).toBe("b\n");
    expect(await odradek("topics create more")).toMatchObject({ code: 0 });
    expect(servers.map(({ running }) => running)).toEqual([true, true]);
    for (const server of servers) await server.stop("SIGKILL");
    await fill();
    servers = await start();
    expect(servers.map(({ output }) => output).join()).toContain("released space from the ballast file");
    expect(await odradek("topics delete big")).toMatchObject({ code: 0 });
    await untilFull(0);
    await send("small", ["c"]);
    expect(await read(1)).toBe("c\n");
  },
);

test(
  "on btrfs with compression, the ballast holds its space and frees half at a time",
  { timeout: 60_000 },
  async ({ skip }) => {
    skip(!canMountBtrfs());
    const disk = await SmallDisk.mount(200, "btrfs");
    onTestFinished(() => disk.remove());
    const directory = disk.outsidePath;
    const path = `${directory}/${BALLAST_FILE}`;
    const freeBytes = async () => {
      await run("sync", ["-f", directory]);
      const { bavail, bsize } = statfsSync(directory);
      return bavail * bsize;
    };
    const before = await freeBytes();
    const ballast = new Ballast(realHost({ logLevel: "error" }), [directory]);
    ballast.start();
    await eventually("the ballast is written", () => existsSync(path));
    await ballast.close();
    const { size } = statSync(path);
    expect(before - (await freeBytes())).toBeGreaterThanOrEqual(size);

    for (const left of [size / 2, size / 4]) {
      const filled = await run("sh", [
        "-c",
        `cd ${directory} && for i in 1 2; do sync -f .; cat /dev/urandom >>other; done`,
      ]);
      expect(filled.stderr).toContain("No space");
      const file = await ballast.disk.open(`${directory}/data-${left}`, "write");
      try {
        await file.write([randomBytes(256 * 1024)], 0);
        await file.sync();
      } finally {
        await file.close();
      }
      expect(statSync(path).size).toBe(left);
    }
  },
);

test("a test cluster takes writes on a large disk with 200 MB free", { timeout: 60_000 }, async ({ skip }) => {
  skip(!canMountBtrfs());
  const disk = await SmallDisk.mount(40_000, "btrfs");
  onTestFinished(() => disk.remove());
  const { bavail, bsize } = statfsSync(disk.outsidePath);
  expect(await run("fallocate", ["-l", String(bavail * bsize - 200e6), `${disk.outsidePath}/other`])).toMatchObject({
    code: 0,
  });
  const script = `require(process.argv[1]).startCluster({ topics: ["t"] }).then((cluster) =>
    cluster.produce("t", "one").finally(() => cluster.close()))`;
  const args = [`TMPDIR=${disk.path}`, process.execPath, "-e", script, resolve(BIN, "..")];
  expect(await run(...disk.command("env", args))).toMatchObject({ code: 0, stderr: "" });
});
