const [LINE_FEED, RETURN] = [0x0a, 0x0d];

/**
 * Splits input into lines as Java's BufferedReader does: at \n, \r, \r\n and the end of input. Nothing is decoded, so
 * all other bytes stay as they are. A line that ends in \r is yielded at once, without waiting for a possible \n.
 */
export async function* splitLines(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let parts: Buffer[] = [];
  let afterReturn = false;
  for await (const chunk of chunks) {
    if (chunk.length === 0) continue;
    let from = afterReturn && chunk[0] === LINE_FEED ? 1 : 0;
    afterReturn = chunk.at(-1) === RETURN;
    // One character per byte, so that positions in the text are positions in the chunk.
    const text = chunk.toString("latin1");
    const ends = /\r\n?|\n/g;
    ends.lastIndex = from;
    for (let end = ends.exec(text); end !== null; end = ends.exec(text)) {
      const last = chunk.subarray(from, end.index);
      from = ends.lastIndex;
      yield parts.length === 0 ? last : Buffer.concat([...parts, last]);
      parts = [];
    }
    if (from < chunk.length) parts.push(chunk.subarray(from));
  }
  if (parts.length > 0) yield Buffer.concat(parts);
}
