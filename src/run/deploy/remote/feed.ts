import type { Writable } from "node:stream";

/**
 * Writes the chunks to a child's standard input, and closes it. Each is written before the next is requested, so the source
 * may reuse its buffer. Rejects only if the source does: a child that stops reading says why by itself.
 */
export async function feed(input: Writable, chunks: AsyncIterable<Buffer>): Promise<void> {
  input.on("error", () => undefined);
  try {
    for await (const chunk of chunks) {
      const isWritten = await new Promise<boolean>((resolve) => input.write(chunk, (error) => resolve(!error)));
      if (!isWritten) return;
    }
  } finally {
    input.end();
  }
}
