import type { Connection } from "../../../host/net.ts";

const SLICE_BYTES = 256 * 1024;
/** Above the size of a producer's usual request, which is written in one piece. */
const WHOLE_BYTES_MAX = 5 * SLICE_BYTES;

interface Unsent<Request> {
  readonly chunks: readonly Buffer[];
  readonly request: Request | undefined;
}

/**
 * Writes requests in order. A host reports only the end of a write, so a large request goes out in slices, which show
 * that the peer is reading.
 */
export class RequestWriter<Request> {
  readonly #connection: Pick<Connection, "write">;
  readonly #onSlice: (request: Request) => void;
  /** What follows the slice that is being written. Undefined if there is no such slice. */
  #backlog: Unsent<Request>[] | undefined;

  /** `onSlice` is called each time the kernel has taken a slice, and never for a small request. */
  constructor(connection: Pick<Connection, "write">, onSlice: (request: Request) => void) {
    this.#onSlice = onSlice;
    this.#connection = connection;
  }

  write(chunks: readonly Buffer[], request: Request | undefined): void {
    if (this.#backlog !== undefined) this.#backlog.push({ chunks, request });
    else if (isLarge(chunks)) {
      this.#backlog = [];
      this.#writeSlices(slicesOf(chunks), request);
    } else for (const chunk of chunks) this.#connection.write(chunk);
  }

  #writeSlices(slices: Iterator<readonly Buffer[]>, request: Request | undefined): void {
    const next = slices.next();
    if (next.done === true) return this.#writeBacklog();
    const taken = (): void => {
      if (request !== undefined) this.#onSlice(request);
      this.#writeSlices(slices, request);
    };
    const last = next.value.length - 1;
    for (const [at, part] of next.value.entries()) this.#connection.write(part, at === last ? taken : undefined);
  }

  #writeBacklog(): void {
    const backlog = this.#backlog ?? [];
    this.#backlog = undefined;
    for (const { chunks, request } of backlog) this.write(chunks, request);
  }
}

function isLarge(chunks: readonly Buffer[]): boolean {
  let bytes = 0;
  for (const { length } of chunks) bytes += length;
  return bytes > WHOLE_BYTES_MAX;
}

/** Each slice has at least one part, and no part is empty. */
function* slicesOf(chunks: readonly Buffer[]): Generator<readonly Buffer[]> {
  let slice: Buffer[] = [];
  let room = SLICE_BYTES;
  for (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + room);
      slice.push(part);
      at += part.length;
      room -= part.length;
      if (room > 0) continue;
      yield slice;
      slice = [];
      room = SLICE_BYTES;
    }
  if (slice.length > 0) yield slice;
}
