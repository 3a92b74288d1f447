import { OperationalError } from "../../lib/error.ts";
import {
  decodeStrictly,
  decodeWith,
  REPLACEMENT,
  textLayout,
  type TextLayout,
  type WideEncoding,
} from "../../lib/text/text-file.ts";

const [LINE_FEED, RETURN] = [0x0a, 0x0d];
const NOT_UTF8 = Buffer.from([0xff]);

/**
 * Splits input into lines as Java's BufferedReader does: at \n, \r, \r\n and the end of input. Nothing is decoded, so
 * all other bytes stay as they are. A line that ends in \r is yielded at once, without waiting for a possible \n.
 * Throws ERR_LINE, after the earlier lines, as soon as a line has more than `bytesMax` bytes.
 */
export async function* splitLines(
  chunks: AsyncIterable<Buffer>,
  bytesMax: number,
): AsyncGenerator<Buffer, void, undefined> {
  for await (const lines of lineGroups(chunks, bytesMax)) yield* lines;
}

/** Like `splitLines`, but yields the lines that end in one chunk together. */
export async function* lineGroups(
  chunks: AsyncIterable<Buffer>,
  bytesMax: number,
): AsyncGenerator<Buffer[], void, undefined> {
  let parts: Buffer[] = [];
  let partBytes = 0;
  let number = 1;
  let afterReturn = false;
  for await (const chunk of chunks) {
    if (chunk.length === 0) continue;
    let from = afterReturn && chunk[0] === LINE_FEED ? 1 : 0;
    afterReturn = chunk.at(-1) === RETURN;
    const lines: Buffer[] = [];
    let [lineFeed, carriageReturn] = [-1, -1];
    for (;;) {
      if (lineFeed < from) lineFeed = positionOf(chunk, LINE_FEED, from);
      if (carriageReturn < from) carriageReturn = positionOf(chunk, RETURN, from);
      const end = Math.min(lineFeed, carriageReturn);
      partBytes += end - from;
      if (end === chunk.length || partBytes > bytesMax) break;
      const last = chunk.subarray(from, end);
      lines.push(parts.length === 0 ? last : Buffer.concat([...parts, last]));
      parts = [];
      partBytes = 0;
      number++;
      from = lineFeed === end + 1 && lineFeed < chunk.length ? end + 2 : end + 1;
    }
    if (from < chunk.length) parts.push(chunk.subarray(from));
    if (lines.length > 0) yield lines;
    if (partBytes > bytesMax)
      throw new OperationalError(
        "ERR_LINE",
        `line ${number}: longer than the limit of ${bytesMax.toLocaleString("en-US")} bytes, so the rest of the input ` +
          "was not read. Split it into shorter lines",
      );
  }
  if (parts.length > 0) yield [Buffer.concat(parts)];
}

/** The chunk's length if the byte is not found. */
function positionOf(chunk: Buffer, byte: number, from: number): number {
  const at = chunk.indexOf(byte, from);
  return at < 0 ? chunk.length : at;
}

/** Drops a byte order mark, and converts UTF-16 and UTF-32 that have one. Other input stays as it is. */
export async function* asUtf8(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let layout: TextLayout | undefined;
  let held: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
    if (layout === undefined) {
      // The longest mark has four bytes, and a short line that is typed must not wait for more.
      if (held.length < 4 && (held.at(-1) !== LINE_FEED || held.includes(0))) continue;
      layout = textLayout(held);
      held = held.subarray(layout.markBytes);
    }
    const end = wholeCharacters(held, layout);
    yield layout.wide === undefined ? held : converted(held.subarray(0, end), layout.wide);
    held = held.subarray(end);
  }
  // The rest of a character that was cut off makes its line invalid.
  if (held.length > 0) yield layout === undefined ? held : NOT_UTF8;
}

/** An invalid character stays invalid, so that its line is refused, and is not sent with a replacement. */
function converted(bytes: Buffer, wide: WideEncoding): Buffer {
  const text = decodeStrictly(bytes, wide);
  if (text !== undefined) return Buffer.from(text);
  const parts = decodeWith(bytes, wide, { fatal: false }).split(REPLACEMENT);
  return Buffer.concat(parts.flatMap((part) => [NOT_UTF8, Buffer.from(part)]).slice(1));
}

function wholeCharacters(bytes: Buffer, { wide }: TextLayout): number {
  if (wide === undefined) return bytes.length;
  if (wide.startsWith("UTF-32")) return bytes.length & ~3;
  const end = bytes.length & ~1;
  const isHalfOfPair = ((bytes[wide === "UTF-16LE" ? end - 1 : end - 2] ?? 0) & 0xfc) === 0xd8;
  return isHalfOfPair ? end - 2 : end;
}
