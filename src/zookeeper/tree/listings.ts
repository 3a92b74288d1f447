import type { Writer } from "../../codec/writer.ts";
import type { NameMap, Shard } from "./name-map.ts";

/** A smaller directory is encoded for every request. */
const CACHED_NAMES_MIN = 1000;
/** Enough for about a million names of 30 bytes. */
const CACHE_BYTES_MAX = 32 * 1024 * 1024;
/** An estimate of the heap memory that a cached buffer takes besides its bytes. */
const ENTRY_BYTES = 256;
const LENGTH_BYTES = 4;

const pooled = (bytes: number): Buffer => Buffer.allocUnsafe(bytes);
/** For the cache, where a small buffer from Node's pool would keep a whole slab alive. */
const unpooled = (bytes: number): Buffer => Buffer.allocUnsafeSlow(bytes);

/**
 * Encodes lists of children. All watchers of a directory list it after each change, so a large directory's encoded
 * names are cached. They are cached by shard: a change in a huge directory leaves nearly all of them valid.
 */
export class Listings {
  readonly #bytesMax: number;
  /** Least recently used first. The buffers are never modified, because unsent responses refer to them. */
  readonly #cached = new Map<Shard, Buffer>();
  #bytes = 0;

  constructor(bytesMax = CACHE_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  get cachedBytes(): number {
    return this.#bytes;
  }

  /** Writes a GetChildrenResponse. */
  write(writer: Writer, children: NameMap<{ readonly name: string }> | undefined): void {
    writer.int32(children?.size ?? 0);
    if (children === undefined) return;
    for (const shard of children.shards) {
      if (shard.size === 0) continue;
      writer.bytes(children.size < CACHED_NAMES_MIN ? encodeNames(shard, pooled) : this.#encoded(shard));
    }
  }

  /** Must be called whenever a name is added to the shard or deleted from it. */
  forget(shard: Shard): void {
    const encoded = this.#cached.get(shard);
    if (encoded === undefined) return;
    this.#cached.delete(shard);
    this.#bytes -= encoded.length + ENTRY_BYTES;
  }

  #encoded(shard: Shard): Buffer {
    const encoded = this.#cached.get(shard) ?? encodeNames(shard, unpooled);
    if (encoded.length + ENTRY_BYTES > this.#bytesMax) return encoded;
    this.forget(shard);
    this.#cached.set(shard, encoded);
    this.#bytes += encoded.length + ENTRY_BYTES;
    for (const oldest of this.#cached.keys()) {
      if (this.#bytes <= this.#bytesMax) break;
      this.forget(oldest);
    }
    return encoded;
  }
}

/** Each name as a length and UTF-8 bytes. */
function encodeNames(shard: Shard, allocate: (bytes: number) => Buffer): Buffer {
  const names = [...shard.keys()];
  let chars = 0;
  for (const name of names) chars += name.length;
  const ascii = allocate(names.length * LENGTH_BYTES + chars);
  if (writeAscii(names, ascii)) return ascii;
  const encoded = allocate(names.reduce((bytes, name) => bytes + LENGTH_BYTES + Buffer.byteLength(name), 0));
  let at = 0;
  for (const name of names) {
    const length = encoded.write(name, at + LENGTH_BYTES);
    at = encoded.writeInt32BE(length, at) + length;
  }
  return encoded;
}

/** Returns false if a name is not ASCII. For short strings, this loop is several times faster than `Buffer.write`. */
function writeAscii(names: readonly string[], target: Buffer): boolean {
  const view = new DataView(target.buffer, target.byteOffset, target.length);
  let at = 0;
  for (const name of names) {
    const { length } = name;
    view.setInt32(at, length);
    at += LENGTH_BYTES;
    for (let index = 0; index < length; index++) {
      const code = name.charCodeAt(index);
      if (code > 0x7f) return false;
      view.setUint8(at++, code);
    }
  }
  return true;
}
