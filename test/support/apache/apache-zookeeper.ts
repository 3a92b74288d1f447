import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { JAVA, jvm } from "./jvm.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../harness/processes.ts";

/** Debian's package `zookeeper` (3.8.0) and what its jar needs at run time. */
const DEBIAN_JARS = [
  "zookeeper",
  "zookeeper-jute",
  "slf4j-api",
  "slf4j-simple",
  "netty-all",
  "metrics-core",
  "snappy-java",
  "commons-cli",
  "jline2",
  "jline",
].map((name) => `/usr/share/java/${name}.jar`);

export const debianZooKeeperClassPath = DEBIAN_JARS.filter((jar) => existsSync(jar)).join(":");
export const hasDebianZooKeeper = existsSync("/usr/share/java/zookeeper.jar");

export interface ApacheZooKeeper {
  readonly port: number;
  readonly dataDir: string;
  stop(): Promise<void>;
  kill(): Promise<void>;
  start(): Promise<void>;
}

export interface ApacheOptions {
  readonly dataDir?: string;
  /** Selects a version other than Debian's. */
  readonly classPath?: string;
  /** The default is 20 ticks. */
  readonly sessionMsMax?: number;
}

/**
 * Starts a standalone server on a free port. `stop` deletes its data unless the caller supplied the
 * directory; `kill` keeps the data for `start`.
 */
export async function startApacheZooKeeper(options: ApacheOptions = {}): Promise<ApacheZooKeeper> {
  const directory = temporaryDirectory();
  const port = await freePort();
  const dataDir = options.dataDir ?? join(directory.path, "data");
  mkdirSync(dataDir, { recursive: true });
  const config = join(directory.path, "zoo.cfg");
  writeFileSync(
    config,
    `dataDir=${dataDir}\nclientPort=${port}\ntickTime=500\nadmin.enableServer=false\n4lw.commands.whitelist=*\n` +
      `maxSessionTimeout=${options.sessionMsMax ?? 10_000}\n`,
  );
  let server: ServerProcess | undefined;
  const start = async (): Promise<void> => {
    const started = new ServerProcess(JAVA, [
      ...jvm(options.classPath ?? debianZooKeeperClassPath, "org.apache.zookeeper.server.ZooKeeperServerMain", [
        "-Xmx256m",
      ]),
      config,
    ]);
    server = started;
    await eventually(`Apache ZooKeeper answers on port ${port}`, async () => {
      if (!started.running) throw new Error(`Apache ZooKeeper ended:\n${started.output}`);
      return (await fourLetterWord(port, "srvr")).includes("Mode");
    });
  };
  await start();
  return {
    port,
    dataDir,
    start,
    kill: async () => {
      await server?.stop("SIGKILL");
    },
    stop: async () => {
      await server?.stop("SIGKILL");
      directory.remove();
    },
  };
}

/**
 * Returns the response to a four-letter word, or "" if there is none, as may happen while Apache's server
 * starts.
 */
export function fourLetterWord(port: number, word: string): Promise<string> {
  return new Promise((resolve) => {
    let answer = "";
    const socket = connect({ port, host: "127.0.0.1" }, () => socket.write(word));
    socket.on("data", (chunk) => (answer += chunk.toString()));
    socket.setTimeout(2000, () => socket.destroy());
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(answer));
  });
}

/** Lines that must match exactly. The numbers in other lines depend on timing or on the machine. */
const EXACT = new RegExp(
  String.raw`^(zk_)?(znode_count|watch_count|Node count|tickTime|m\w*Session|m\w*Cnxns|initLimit|` +
    String.raw`syncLimit|electionAlg|peerType|server\.|version=|followers|synced_followers|pending_syncs)`,
);

/**
 * Normalizes a four-letter word's response so that two servers can be compared. Connection lines come
 * first.
 */
export function normalizeResponse(answer: string): string[] {
  const text = answer
    .replaceAll(/-odradek-[^,]*|-[0-9a-f]{40}/g, "-<build>")
    .replaceAll(/at \w{3} \w{3} [^:]*:[^:]*:\d\d \w+ \d+/g, "at <date>");
  const lines = text
    .split("\n")
    .map((line) =>
      EXACT.test(line)
        ? line
        : line.replaceAll(/0x[0-9a-f]+|\d+/g, "#").replace(/=\/.*\/version/, "=<directory>/version"),
    );
  // The number of session and connection buckets depends on timing, and connections are unordered. Apache's
  // queue of idle connections has no lock, so a connection touched while it closes stays there until it
  // expires.
  const settled = lines.filter(
    (line, index) => !line.includes("expire at <date>") && !(line.startsWith("\tip: ") && lines.indexOf(line) < index),
  );
  const isConnection = (line: string): boolean => line.startsWith(" /");
  return [...settled.filter(isConnection).toSorted(), ...settled.filter((line) => !isConnection(line))];
}

/** Runs one of Apache's classes that dump data files, and returns its output. */
export async function runDumpTool(
  classPath: string,
  tool: "LogFormatter" | "persistence.TxnLogToolkit" | "SnapshotFormatter",
  ...args: readonly string[]
): Promise<string> {
  const { stdout, stderr } = await run(JAVA, [...jvm(classPath, `org.apache.zookeeper.server.${tool}`), ...args]);
  return stdout === "" ? stderr : stdout;
}

/** Runs one command with the class behind zkCli.sh. */
export function zkCli(port: number, ...command: readonly string[]): ReturnType<typeof run> {
  return run(JAVA, [
    ...jvm(debianZooKeeperClassPath, "org.apache.zookeeper.ZooKeeperMain"),
    "-server",
    `127.0.0.1:${port}`,
    ...command,
  ]);
}
