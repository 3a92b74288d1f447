import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { errorCode } from "../../../lib/error.ts";
import { parseProperties } from "../../../lib/java/properties.ts";
import { LOCK_FILE } from "../../log/files/names.ts";
import { paths } from "../../znodes/paths.ts";
import { removeProbe } from "../../znodes/probes.ts";
import { sendOne, exists, expectCode, getData, remove, ZkCode, type Step } from "../../znodes/requests.ts";

/** Stored next to meta.properties. Apache Kafka ignores it. */
const SESSION_FILE = ".zookeeper-session";

/** How many possibly live sessions are remembered. Each interrupted startup adds one. */
const SESSIONS_MAX = 8;

/**
 * The ZooKeeper sessions in which this broker registered or was about to. A broker that restarts right after being
 * killed uses them to recognize its own stale ephemeral nodes, instead of waiting for the old session to expire.
 *
 * The file is copied along with its directory, so it also names the lock that its writer held. Only a process that now
 * holds that same lock knows that the writer is dead. A reboot cannot be told from a cloned machine, so it voids the
 * proof.
 */
export class SessionFile {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #brokerId: number;
  readonly #lockId: string | undefined;

  private constructor(disk: Disk, directory: string, brokerId: number, lockId: string | undefined) {
    this.#disk = disk;
    this.#directory = directory;
    this.#brokerId = brokerId;
    this.#lockId = lockId;
  }

  /** The caller must hold the directory's lock. */
  static async open(host: Host, directory: string, brokerId: number): Promise<SessionFile> {
    const file = await host.fileIdentity(`${directory}/${LOCK_FILE}`);
    // Name and path tell apart what the identity may not: clones of a running VM, and some file systems' snapshots.
    const lockId = file === undefined ? undefined : encodeURI(`${file}@${host.hostName}:${directory}`);
    return new SessionFile(host.disk, directory, brokerId, lockId);
  }

  /** The sessions whose owner is provably dead. */
  async readDeadSessions(): Promise<bigint[]> {
    const path = `${this.#directory}/${SESSION_FILE}`;
    let text: string;
    try {
      text = (await this.#disk.readFile(path)).toString("latin1");
    } catch (error) {
      if (errorCode(error) === "ENOENT") return [];
      throw error;
    }
    const properties = parseProperties(text, path);
    if (properties.get("broker.id")?.value !== String(this.#brokerId)) return [];
    if (this.#lockId === undefined || properties.get("lock.id")?.value !== this.#lockId) return [];
    const ids = properties.get("session.ids")?.value.split(",") ?? [];
    return ids.filter((id) => /^0x[0-9a-f]{1,16}$/.test(id)).map((id) => BigInt.asIntN(64, BigInt(id)));
  }

  /** `sessions` are newest first. */
  async write(sessions: readonly bigint[]): Promise<void> {
    const ids = sessions.slice(0, SESSIONS_MAX).map((id) => `0x${BigInt.asUintN(64, id).toString(16)}`);
    const text = `broker.id=${this.#brokerId}\nsession.ids=${ids.join(",")}\nlock.id=${this.#lockId ?? ""}\n`;
    await replaceTextFile(this.#disk, this.#directory, SESSION_FILE, text);
  }
}

/**
 * Deletes the ephemeral nodes of this broker's dead sessions: its registration, and /controller, so that the cluster
 * elects a new controller at once.
 */
export function* removeOwnNodes(brokerId: number, deadSessions: readonly bigint[]): Step<void> {
  if (deadSessions.length === 0) return;
  const { stat } = yield* sendOne(exists(paths.broker(brokerId)));
  // Fails another broker's pending removal of the old registration, which would otherwise hit the new one. It comes
  // first so as not to delay the new registration while the next controller is being elected.
  if (stat !== undefined && deadSessions.includes(stat.ephemeralOwner))
    yield* removeProbe({ id: brokerId, epoch: stat.czxid });
  for (const path of [paths.controller, paths.broker(brokerId)]) {
    const request = getData(path);
    const found = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
    if (found.stat === undefined || !deadSessions.includes(found.stat.ephemeralOwner)) continue;
    const removal = remove(path, found.stat.version);
    expectCode(removal, yield* sendOne(removal), ZkCode.NO_NODE, ZkCode.BAD_VERSION);
  }
}
