import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { describe, expect, onTestFinished, test } from "vitest";
import { call, connectNodeClient, zookeeper } from "../support/zookeeper/node-zookeeper-client.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { canMountSmallDisk, SmallDisk } from "../support/harness/small-disk.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

/** Servers on a real file system that is full or unwritable. */

const KAFKA = resolve(import.meta.dirname, "../../bin/kafka-server-start.sh");
const ZOOKEEPER = resolve(import.meta.dirname, "../../bin/zookeeper-server-start.sh");

async function disk(megabytes: number): Promise<SmallDisk> {
  const mounted = await SmallDisk.mount(megabytes);
  onTestFinished(() => mounted.remove());
  return mounted;
}

function configFile(lines: Readonly<Record<string, string | number>>): string {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const path = join(directory.path, "server.properties");
  writeFileSync(
    path,
    Object.entries(lines)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(""),
  );
  return path;
}

function started(command: readonly [string, readonly string[]]): ServerProcess {
  const server = new ServerProcess(...command);
  onTestFinished(async () => void (await server.stop("SIGKILL")));
  return server;
}

async function serves(server: ServerProcess, line: string): Promise<void> {
  await eventually(line, () => {
    if (!server.running) throw new Error(server.output);
    return server.output.includes(line);
  });
}

describe.skipIf(!canMountSmallDisk())("a full disk", () => {
  test("stops a broker without a reserve with a clear message, and acknowledged records survive once space is freed", async () => {
    const [small, member, port] = [await disk(40), await startOurZooKeeper(), await freePort()];
    onTestFinished(() => member.stop());
    const config = configFile({
      "broker.id": 1,
      listeners: `PLAINTEXT://127.0.0.1:${port}`,
      "log.dirs": small.path,
      "zookeeper.connect": `127.0.0.1:${member.port}`,
      "odradek.disk.reserve.bytes": 0,
      "log.segment.bytes": 4_000_000,
      "offsets.topic.replication.factor": 1,
    });
    const command = small.command(KAFKA, [config]);
    const broker = started(command);
    await serves(broker, "Broker started");
    const kafka = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING, retry: { retries: 0 } });
    const admin = kafka.admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: "filling", numPartitions: 1 }], waitForLeaders: true });
    await admin.disconnect();
    const producer = kafka.producer();
    await producer.connect();
    const acknowledged: string[] = [];
    for (let n = 0; n < 1000 && broker.running; n++) {
      await producer.send({ topic: "filling", acks: -1, messages: [{ value: `${n}-${"x".repeat(200_000)}` }] }).then(
        () => acknowledged.push(String(n)),
        () => undefined,
      );
    }
    await producer.disconnect();
    expect(acknowledged.length).toBeGreaterThan(50);
    expect(await broker.ended()).toBe(1);
    expect(broker.output).toMatch(
      new RegExp(
        `"reason":"ENOSPC: [^"]* '${small.path}/[^"]*' \\(the disk is full: free some space\\)".*"msg":"Log directory failed;`,
      ),
    );
    expect(broker.output).toMatch(
      /Fatal error, stopping the node: all log directories have failed\. [^"]*Fix the cause and restart the broker/,
    );
    await small.mountAgain("size=200m");
    const again = started(command);
    await serves(again, "Broker started");
    const seen = new Set<string>();
    const consumer = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING }).consumer({
      groupId: "g",
    });
    await consumer.connect();
    await consumer.subscribe({ topic: "filling", fromBeginning: true });
    await consumer.run({
      eachMessage: ({ message }) => Promise.resolve(void seen.add(String(message.value).split("-", 1)[0] ?? "")),
    });
    await eventually("all that was acknowledged is there", () => acknowledged.every((n) => seen.has(n)));
    await consumer.disconnect();
  });

  test("stops a member with a clear message, and acknowledged writes survive once space is freed", async () => {
    const [small, port] = [await disk(8), await freePort()];
    const command = small.command(ZOOKEEPER, [
      configFile({ dataDir: small.path, clientPort: port, tickTime: 500, preAllocSize: 64, snapCount: 100_000 }),
    ]);
    const member = started(command);
    await serves(member, "Serving clients");
    const client = await connectNodeClient(`127.0.0.1:${port}`);
    const acknowledged: string[] = [];
    for (let n = 0; n < 1000 && member.running; n++) {
      const done = call<string>((then) =>
        client.create(`/n${n}`, Buffer.alloc(100_000, n), zookeeper.CreateMode.PERSISTENT, then),
      );
      await Promise.race([done.then(() => acknowledged.push(`/n${n}`)), member.ended()]).catch(() => undefined);
    }
    client.close();
    expect(acknowledged.length).toBeGreaterThan(50);
    expect(await member.ended()).toBe(1);
    expect(member.output).toMatch(
      new RegExp(
        `Fatal error, stopping the node: failed to write the transaction log in ${small.path}/version-2: ` +
          `ENOSPC: [^"]* '${small.path}/[^"]*' \\(the disk is full: ` +
          "free some space\\)\\. Fix the cause and restart this member",
      ),
    );
    // There is no space even for the startup snapshot.
    const cramped = started(command);
    expect(await cramped.ended()).toBe(1);
    expect(cramped.output.trimEnd().split("\n").at(-1)).toMatch(
      /^ENOSPC: .*version-2.* \(the disk is full: free some space\)$/,
    );
    await small.mountAgain("size=200m");
    const again = started(command);
    await serves(again, "Serving clients");
    const reader = await connectNodeClient(`127.0.0.1:${port}`);
    for (const path of acknowledged)
      expect([path, await call<object | null>((then) => reader.exists(path, then))]).not.toEqual([path, null]);
    reader.close();
  });
});

/** Starts a server on an unusable directory, and returns its last log line and exit code. */
async function refusal(
  command: readonly [string, readonly string[]],
): Promise<readonly [code: number | null, line: string]> {
  const server = started(command);
  return [await server.ended(), server.output.trimEnd().split("\n").at(-1) ?? ""];
}

describe.skipIf(!canMountSmallDisk())("an unwritable directory", () => {
  test("fails the start of a broker or a member with one clear line and exit code 1", async () => {
    const [small, member] = [await disk(8), await startOurZooKeeper()];
    onTestFinished(() => member.stop());
    const broker = async (logDirs: string): Promise<[string, string[]]> =>
      small.command(KAFKA, [
        configFile({
          "broker.id": 1,
          listeners: `PLAINTEXT://127.0.0.1:${await freePort()}`,
          "log.dirs": logDirs,
          "zookeeper.connect": `127.0.0.1:${member.port}`,
        }),
      ]);
    const zookeeper_ = async (dataDir: string): Promise<[string, string[]]> =>
      small.command(ZOOKEEPER, [configFile({ dataDir, clientPort: await freePort() })]);
    const file = configFile({});
    expect(await refusal(await broker(`${file}/logs`))).toEqual([
      1,
      expect.stringMatching(
        new RegExp(
          String.raw`^all log directories have failed\. .*server\.properties.* \(a file is in ` +
            String.raw`the place of a directory: move it or choose another path\)\. Fix the cause`,
        ),
      ),
    ]);
    expect(await refusal(await zookeeper_(`${file}/data`))).toEqual([
      1,
      expect.stringMatching(/^cannot read \S*server\.properties\/data\/myid: ENOTDIR/),
    ]);
    await small.mountAgain("ro");
    expect(await refusal(await broker(small.path))).toEqual([
      1,
      expect.stringMatching(
        /^all log directories have failed\. .*EROFS: .* \(the file system is read-only: remount it read-write\)\. Fix the cause/,
      ),
    ]);
    expect(await refusal(await zookeeper_(small.path))).toEqual([
      1,
      expect.stringMatching(/^EROFS: .* \(the file system is read-only: remount it read-write\)$/),
    ]);
  });
});
