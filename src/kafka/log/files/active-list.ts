import { hasRebooted, type Boot } from "../../../host/boot.ts";
import type { Disk } from "../../../host/disk.ts";
import { replaceFile } from "../../../host/durable-file.ts";
import { readTextFile } from "./checkpoint.ts";
import { ACTIVE_LOGS_FILE } from "./names.ts";
import { decodeSideFile, encodeSideFile } from "./side-format.ts";

const BLOCK_BYTES = 4096;

export type ActiveLog = readonly [name: string, syncedOffset: number];

/**
 * Each half of the file has one, as a line like a side file's and then blanks. They are written in turn, so a torn write
 * spares the other.
 */
interface StoredList {
  readonly number: number;
  readonly boot: Boot;
  readonly logs: readonly ActiveLog[];
}

/** The file that names the logs of a directory which may have unsynced writes. See docs/internals/power-cuts.md. */
export class ActiveList {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #boot: Boot;
  /** 0 until this process has written the file. */
  #halfBytes = 0;
  #number = 0;

  constructor(disk: Disk, directory: string, boot: Boot) {
    this.#disk = disk;
    this.#directory = directory;
    this.#boot = boot;
  }

  get #path(): string {
    return `${this.#directory}/${ACTIVE_LOGS_FILE}`;
  }

  /** After an unclean shutdown. Returns a function that tells from which offset on a log may have lost records, if it may. */
  async readDoubts(): Promise<(name: string) => number | undefined> {
    const text = await readTextFile(this.#disk, this.#path);
    if (text === "") return () => undefined;
    const [list] = [text.slice(0, text.length / 2), text.slice(text.length / 2)]
      .flatMap((half) => (decodeSideFile(`${half.trimEnd()}\n`) as StoredList | undefined) ?? [])
      .toSorted((a, b) => b.number - a.number);
    if (list === undefined) return () => Infinity;
    const doubted = new Map(hasRebooted(list.boot, this.#boot) ? list.logs : []);
    return (name) => doubted.get(name);
  }

  /** Resolves when the list is durable. A write that changes no metadata need not wait for the file system's journal. */
  async write(logs: readonly ActiveLog[]): Promise<void> {
    const number = ++this.#number;
    const line = encodeSideFile({ number, boot: this.#boot, logs } satisfies StoredList);
    const fits = line.length <= this.#halfBytes;
    if (!fits) this.#halfBytes = Math.ceil((2 * line.length) / BLOCK_BYTES) * BLOCK_BYTES;
    const half = Buffer.from(line.padEnd(this.#halfBytes));
    if (!fits) return replaceFile(this.#disk, this.#directory, ACTIVE_LOGS_FILE, [half, half]);
    const file = this.#disk.openSync(this.#path, "write");
    try {
      await file.write([half], (number % 2) * half.length);
      await file.dataSync();
    } finally {
      file.closeSync();
    }
  }

  /** Only while all logs are synced. It is durable with the directory's next sync. */
  remove(): Promise<void> {
    this.#halfBytes = 0;
    return this.#disk.remove(this.#path);
  }
}
