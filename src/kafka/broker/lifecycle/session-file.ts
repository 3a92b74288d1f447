import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { errorCode } from "../../../lib/error.ts";
import { parseProperties } from "../../../lib/properties.ts";
import { paths } from "../../znodes/paths.ts";
import { sendOne, expectCode, getData, remove, ZkCode, type Step } from "../../znodes/requests.ts";

/** Stored next to meta.properties. Apache Kafka ignores it. */
const SESSION_FILE = ".zookeeper-session";

/** How many possibly live sessions are remembered. Each interrupted startup adds one. */
const SESSIONS_MAX = 8;

/**
 * Reads the ZooKeeper sessions in which this broker registered or was about to. A broker that restarts right after
 * being killed uses them to recognize its own stale ephemeral nodes. Without the file it has to wait until the old
 * session expires.
 */
export async function readSessionFile(disk: Disk, directory: string, brokerId: number): Promise<bigint[]> {
  const path = `${directory}/${SESSION_FILE}`;
  let text: string;
  try {
    text = (await disk.readFile(path)).toString("latin1");
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw error;
  }
  const properties = parseProperties(text, path);
  if (properties.get("broker.id")?.value !== String(brokerId)) return [];
  const ids = properties.get("session.ids")?.value.split(",") ?? [];
  return ids.filter((id) => /^0x[0-9a-f]{1,16}$/.test(id)).map((id) => BigInt.asIntN(64, BigInt(id)));
}

/**
 * `sessions` are newest first. The file is synced: otherwise nodes that all lost power would forget their sessions, and
 * exit repeatedly before their ensemble could expire one.
 */
export async function writeSessionFile(
  disk: Disk,
  directory: string,
  brokerId: number,
  sessions: readonly bigint[],
): Promise<void> {
  const ids = sessions.slice(0, SESSIONS_MAX).map((id) => `0x${BigInt.asUintN(64, id).toString(16)}`);
  await replaceTextFile(disk, directory, SESSION_FILE, `broker.id=${brokerId}\nsession.ids=${ids.join(",")}\n`);
}

/**
 * Deletes the ephemeral nodes of this broker's dead sessions: its registration, and /controller, so that the cluster
 * elects a new controller at once.
 */
export function* removeOwnNodes(brokerId: number, deadSessions: readonly bigint[]): Step<void> {
  for (const path of [paths.controller, paths.broker(brokerId)]) {
    const request = getData(path);
    const found = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
    if (found.stat === undefined || !deadSessions.includes(found.stat.ephemeralOwner)) continue;
    const removal = remove(path, found.stat.version);
    expectCode(removal, yield* sendOne(removal), ZkCode.NO_NODE, ZkCode.BAD_VERSION);
  }
}
