import { assert } from "../../lib/assert.ts";
import type { Zxid } from "../protocol/ids.ts";
import type { Acl } from "./acl-table.ts";
import type { NameMap } from "./name-map.ts";
import { NO_OWNER } from "./owner.ts";

/**
 * A compact znode: it stores its name instead of its path, its stat in shared typed arrays, and its data as a latin1
 * string. A million znodes of 100 bytes take 320 MB, against 730 MB for a map of paths to objects with a Buffer, a Set
 * and a stat object each. Total garbage collection time is 130 ms instead of 620, and the longest stall while filling
 * the tree is 20 ms instead of 230 (Node 20).
 */
export class Znode {
  readonly name: string;
  readonly parent: Znode | undefined;
  /** Undefined while the znode has no children. */
  children: NameMap<Znode> | undefined = undefined;
  /** The data as a latin1 string, one character per byte. Null data stays null. */
  data: string | null;
  acl: Acl;
  readonly owner: bigint;
  /** The row in the stat table; -1 once the znode is deleted. */
  row: number;

  constructor(parent: Znode | undefined, name: string, data: string | null, acl: Acl, owner: bigint, row: number) {
    this.parent = parent;
    this.name = name;
    this.data = data;
    this.acl = acl;
    // Each zero that was decoded is an object of its own.
    this.owner = owner === NO_OWNER ? NO_OWNER : owner;
    this.row = row;
  }

  get childCount(): number {
    return this.children === undefined ? 0 : this.children.size;
  }
}

/** Converts data to its stored form. This copies it: a view would keep a network or file buffer alive. */
export function packData(data: Buffer | null): string | null {
  return data === null ? null : data.toString("latin1");
}

export function unpackData(data: string | null): Buffer | null {
  return data === null ? null : Buffer.from(data, "latin1");
}

/** V8 copies substrings shorter than this. Longer ones are slices that keep the whole string alive. */
const SLICE_LENGTH_MIN = 13;

export function packName(name: string): string {
  return name.length < SLICE_LENGTH_MIN ? name : Buffer.from(name).toString();
}

/** The stat fields that are not derived from owner, data and children. */
export interface StatNumbers {
  readonly czxid: Zxid;
  readonly mzxid: Zxid;
  readonly pzxid: Zxid;
  readonly ctime: number;
  readonly mtime: number;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
}

const ROW_BITS = 12;
const ROWS_PER_PAGE = 1 << ROW_BITS;
const ROW_MASK = ROWS_PER_PAGE - 1;

const CZXID = 0;
const MZXID = 1;
const PZXID = 2;
const CTIME = 3;
const MTIME = 4;
const LONGS = 5;

const VERSION = 0;
const CVERSION = 1;
const AVERSION = 2;
const INTS = 3;

/** All stats, as rows of five doubles and three ints. Stored in pages, so that growing copies nothing. */
export class StatTable {
  readonly #longs: Float64Array[] = [];
  readonly #ints: Int32Array[] = [];
  readonly #free: number[] = [];
  #rows = 0;

  allocate(numbers: StatNumbers): number {
    const row = this.#free.pop() ?? this.#rows++;
    if (row >> ROW_BITS === this.#longs.length) {
      this.#longs.push(new Float64Array(ROWS_PER_PAGE * LONGS));
      this.#ints.push(new Int32Array(ROWS_PER_PAGE * INTS));
    }
    this.#setLong(row, CZXID, numbers.czxid);
    this.#setLong(row, MZXID, numbers.mzxid);
    this.#setLong(row, PZXID, numbers.pzxid);
    this.#setLong(row, CTIME, numbers.ctime);
    this.#setLong(row, MTIME, numbers.mtime);
    this.#setInt(row, VERSION, numbers.version);
    this.#setInt(row, CVERSION, numbers.cversion);
    this.#setInt(row, AVERSION, numbers.aversion);
    return row;
  }

  release(row: number): void {
    assert(row >= 0 && row < this.#rows, "stat row is out of range");
    this.#free.push(row);
  }

  czxid(row: number): Zxid {
    return this.#long(row, CZXID) as Zxid;
  }

  mzxid(row: number): Zxid {
    return this.#long(row, MZXID) as Zxid;
  }

  pzxid(row: number): Zxid {
    return this.#long(row, PZXID) as Zxid;
  }

  ctime(row: number): number {
    return this.#long(row, CTIME);
  }

  mtime(row: number): number {
    return this.#long(row, MTIME);
  }

  version(row: number): number {
    return this.#int(row, VERSION);
  }

  /** Counts creations of children. */
  cversion(row: number): number {
    return this.#int(row, CVERSION);
  }

  aversion(row: number): number {
    return this.#int(row, AVERSION);
  }

  modify(row: number, version: number, mzxid: Zxid, mtime: number): void {
    this.#setInt(row, VERSION, version);
    this.#setLong(row, MZXID, mzxid);
    this.#setLong(row, MTIME, mtime);
  }

  setAversion(row: number, aversion: number): void {
    this.#setInt(row, AVERSION, aversion);
  }

  setCversion(row: number, cversion: number): void {
    this.#setInt(row, CVERSION, cversion);
  }

  raisePzxid(row: number, pzxid: Zxid): void {
    if (pzxid > this.#long(row, PZXID)) this.#setLong(row, PZXID, pzxid);
  }

  #long(row: number, column: number): number {
    return (this.#longs[row >> ROW_BITS] as Float64Array)[(row & ROW_MASK) * LONGS + column] as number;
  }

  #setLong(row: number, column: number, value: number): void {
    (this.#longs[row >> ROW_BITS] as Float64Array)[(row & ROW_MASK) * LONGS + column] = value;
  }

  #int(row: number, column: number): number {
    return (this.#ints[row >> ROW_BITS] as Int32Array)[(row & ROW_MASK) * INTS + column] as number;
  }

  #setInt(row: number, column: number, value: number): void {
    (this.#ints[row >> ROW_BITS] as Int32Array)[(row & ROW_MASK) * INTS + column] = value;
  }
}
