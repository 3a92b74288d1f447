import type { Disk } from "../../host/disk.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { errorCode, ignoreCodes, OperationalError } from "../../lib/error.ts";
import { epochOf, zxid, type Zxid } from "../protocol/ids.ts";

/**
 * A member's persistent epochs: the newest epoch for which it accepted a leader, and the epoch of the history it has
 * adopted. Stored as decimal text next to the snapshots. Source: QuorumPeer.
 */
export class EpochFiles {
  readonly #disk: Disk;
  readonly #directory: string;
  #accepted: number;
  #current: number;
  #recovery: RecoveryMark | undefined;

  private constructor(disk: Disk, directory: string, accepted: number, current: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#accepted = accepted;
    this.#current = current;
  }

  /** Initializes missing files from the last transaction's epoch. Rejects with ZK_EPOCH if they contradict the log. */
  static async load(disk: Disk, directory: string, lastZxid: Zxid): Promise<EpochFiles> {
    const epoch = epochOf(lastZxid);
    const accepted = await readEpoch(disk, directory, ACCEPTED);
    const current = await readEpoch(disk, directory, CURRENT);
    const files = new EpochFiles(disk, directory, accepted ?? epoch, current ?? epoch);
    files.#recovery = await readRecoveryMark(disk, directory);
    if (epoch > files.current) {
      // The member crashed after logging a new leader's transactions but before adopting its epoch. The log holds a
      // prefix of that leader's history, which counts as the history of its last transaction's epoch.
      if (accepted === undefined || accepted < epoch)
        throw contradiction(directory, `currentEpoch is ${files.current}, but the last transaction has epoch ${epoch}`);
      await files.setCurrent(epoch);
    } else if (current === undefined) await files.setCurrent(epoch);
    if (accepted === undefined) await files.setAccepted(epoch);
    if (files.accepted < files.current)
      throw contradiction(directory, `acceptedEpoch is ${files.accepted}, below currentEpoch ${files.current}`);
    return files;
  }

  get accepted(): number {
    return this.#accepted;
  }

  get current(): number {
    return this.#current;
  }

  /**
   * Defined while the history is one that `odradek recover` wrote and no quorum has adopted: the last zxid that an
   * ensemble had given it. Its own epoch is made up, and must not beat members that were only thought to be lost.
   */
  get recoveredFrom(): Zxid | undefined {
    return this.#recovery?.epoch === this.#current ? this.#recovery.from : undefined;
  }

  /** The mark loses its effect with the next `setCurrent`. */
  async markRecovered(from: Zxid): Promise<void> {
    await replaceTextFile(this.#disk, this.#directory, RECOVERED, `epoch=${this.#current}\nfrom=${from}\n`);
    this.#recovery = { epoch: this.#current, from };
  }

  /** Resolves once the epoch is on disk. */
  async setAccepted(epoch: number): Promise<void> {
    await replaceTextFile(this.#disk, this.#directory, ACCEPTED, String(epoch));
    this.#accepted = epoch;
  }

  async setCurrent(epoch: number): Promise<void> {
    await replaceTextFile(this.#disk, this.#directory, CURRENT, String(epoch));
    this.#current = epoch;
  }
}

const ACCEPTED = "acceptedEpoch";
const CURRENT = "currentEpoch";
/** Odradek's own. Apache ZooKeeper ignores it. */
const RECOVERED = "recoveredEpoch";

interface RecoveryMark {
  readonly epoch: number;
  readonly from: Zxid;
}

export async function readRecoveryMark(disk: Disk, directory: string): Promise<RecoveryMark | undefined> {
  const content = await disk.readFile(`${directory}/${RECOVERED}`).catch(ignoreCodes("ENOENT"));
  const match = /^epoch=(\d{1,10})\nfrom=(\d{1,15})\n$/.exec(content?.toString("latin1") ?? "");
  return match === null ? undefined : { epoch: Number(match[1]), from: zxid(Number(match[2])) };
}

async function readEpoch(disk: Disk, directory: string, name: string): Promise<number | undefined> {
  const path = `${directory}/${name}`;
  let text: string;
  try {
    text = (await disk.readFile(path)).toString("latin1").split(/\r?\n/, 1)[0] ?? "";
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
  const epoch = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(epoch))
    throw new OperationalError(
      "ZK_EPOCH",
      `${path} contains an invalid epoch ("${text}"): restore it, or resync this member from the ensemble`,
    );
  return epoch;
}

function contradiction(directory: string, what: string): OperationalError {
  return new OperationalError(
    "ZK_EPOCH",
    `${directory}: ${what}: the directory mixes files from different members or points in time`,
  );
}
