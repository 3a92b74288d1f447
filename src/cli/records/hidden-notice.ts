import type { HiddenRange } from "../../admin/hidden-records.ts";
import { partitionName } from "../../admin/partitions.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { ToolIo } from "../io/tool-io.ts";

/** A producer that commits all the time always has a transaction open, but none for this long. */
const HELD_MS = 3000;

/** Tells the reader of committed records that an open transaction hides newer ones, once for each partition. */
export class HiddenNotice {
  readonly #io: ToolIo;
  readonly #told = new Set<string>();
  readonly #held = new Map<string, { readonly from: number; readonly sinceMs: number }>();

  constructor(io: ToolIo) {
    this.#io = io;
  }

  tell(ranges: readonly HiddenRange[]): void {
    const untold = ranges.filter((range) => !this.#told.has(partitionName(range)));
    if (untold.length === 0) return;
    for (const range of untold) this.#told.add(partitionName(range));
    const places = untold.map((range) => `${partitionName(range)} from offset ${range.from} on`);
    this.#io.err(
      `an open transaction hides the records of ${someOf(places)}. ` +
        "odradek transactions list names it, and --isolation read_uncommitted shows them",
    );
  }

  /** For each fetch that has stopped at an open transaction. */
  noteHeld(range: HiddenRange): void {
    const name = partitionName(range);
    const nowMs = this.#io.host.clock.monotonicMs();
    const held = this.#held.get(name);
    if (held?.from !== range.from) this.#held.set(name, { from: range.from, sinceMs: nowMs });
    else if (nowMs - held.sinceMs >= HELD_MS) this.tell([range]);
  }
}
