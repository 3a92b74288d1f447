import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import { partitionName } from "../files/names.ts";
import {
  SET_ASIDE_REASONS,
  createEntry,
  isWholeLog,
  needsOperator,
  readEntry,
  type SetAsideEntry,
  type SetAsideNote,
} from "./entry.ts";

/** A follower's high watermark lags, so uncommitted records are kept too, in case the new leader should have had them. */
const UNCOMMITTED_KEPT_MS = 24 * 3_600_000;
const ID_BYTES = 4;

type StoreHost = Pick<Host, "clock" | "timers" | "disk" | "random" | "log">;

/** The records that a broker has set aside in its log directories. */
export class SetAsideStore {
  readonly #host: StoreHost;
  /** By path, oldest first. */
  readonly #entries = new Map<string, SetAsideEntry>();
  readonly #waiting: Condition;

  constructor(host: StoreHost) {
    this.#host = host;
    this.#waiting = new Condition(host, host.log, { lasting: true, graceMs: 5000 });
  }

  /** The entries that wait for an operator. */
  get waiting(): SetAsideEntry[] {
    return [...this.#entries.values()].filter(needsOperator);
  }

  /** The partition's whole logs, newest first. */
  logsOf(name: string): SetAsideEntry[] {
    if (this.#entries.size === 0) return [];
    const isOwn = (entry: SetAsideEntry): boolean => partitionName(entry.topic, entry.partition) === name;
    return [...this.#entries.values()].filter((entry) => isWholeLog(entry) && isOwn(entry)).toReversed();
  }

  /** `parent`: a directory of entries. It is removed if it has none. */
  async load(parent: string): Promise<void> {
    const { disk } = this.#host;
    let kept = 0;
    for (const { name, kind } of (await disk.readDirectory(parent)).toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      if (kind !== "directory") continue;
      const entry = await readEntry(disk, `${parent}/${name}`);
      // A crash came before the records were moved, or after they were moved back.
      if (entry?.sizeBytes === 0) await disk.removeDirectory(entry.path);
      else kept++;
      if (entry !== undefined && entry.sizeBytes > 0) this.#entries.set(entry.path, entry);
    }
    if (kept === 0) await disk.removeDirectory(parent);
    this.#report();
  }

  /** `move` must put the records into the directory that it is given, which does not exist yet, and sync that. */
  async add(
    logDirectory: string,
    what: Omit<SetAsideNote, "setAsideMs">,
    move: (directory: string) => Promise<void>,
  ): Promise<void> {
    const { disk, clock, random, log } = this.#host;
    const note = { ...what, setAsideMs: Math.floor(clock.wallMs()) };
    const partition = partitionName(note.topic, note.partition);
    const path = await createEntry(
      disk,
      logDirectory,
      `${note.setAsideMs}-${random.bytes(ID_BYTES).toString("hex")}`,
      note,
    );
    await move(`${path}/${partition}`);
    const entry = await readEntry(disk, path);
    if (entry === undefined) return;
    this.#entries.set(path, entry);
    const fields = { partition, offsets: `${note.startOffset}-${note.endOffset - 1}`, path };
    if (!needsOperator(note)) return log.info("Keeping a follower's uncommitted records for a day", fields);
    log.error("Set records aside; they are not served", {
      ...fields,
      reason: SET_ASIDE_REASONS[note.reason],
      action: `Bring them back with "odradek set-aside restore ${path} --topic TOPIC", or delete them with "odradek set-aside remove"`,
    });
    this.#report();
  }

  async remove({ path }: SetAsideEntry): Promise<void> {
    this.#entries.delete(path);
    this.#report();
    await this.#host.disk.removeDirectory(path);
  }

  /** Removes the log directory's expired entries, and forgets those that an operator has removed. */
  async refresh(logDirectory: string): Promise<void> {
    const { disk, clock } = this.#host;
    const own = [...this.#entries.values()].filter(({ path }) => path.startsWith(`${logDirectory}/`));
    for (const entry of own) {
      if ((await disk.stat(entry.path)) === undefined) this.#entries.delete(entry.path);
      else if (!needsOperator(entry) && clock.wallMs() - entry.setAsideMs > UNCOMMITTED_KEPT_MS)
        await this.remove(entry);
    }
    this.#report();
  }

  close(): void {
    this.#waiting.close();
  }

  #report(): void {
    if (this.waiting.length === 0) return this.#waiting.end("No records are set aside any more");
    this.#waiting.holds(() => {
      const { waiting } = this;
      return {
        message: "Records are set aside",
        reason: "this broker could not prove that another has them",
        action: 'List them with "odradek set-aside list", then restore or remove them',
        fields: { entries: waiting.length, bytes: waiting.reduce((sum, entry) => sum + entry.sizeBytes, 0) },
      };
    });
  }
}
