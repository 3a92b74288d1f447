// @tier gate
import { expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { errorCode } from "../../../lib/error.ts";
import { BATCH_HEADER_BYTES, declaredBatchSize } from "../../records/batch.ts";
import { LogFixture } from "../testing.ts";

/** Tests reads of a closed segment with a flipped bit. Recovery does not cover it, so the reads must notice. */

const BATCHES = 12;
const SEGMENT = "00000000000000000000.log";

/** A log of several segments with nothing cached in memory. */
function fixture(): LogFixture {
  const log = new LogFixture({ segmentBytes: 600, indexIntervalBytes: 1 }, { tailBytesMax: 0, cacheBytesMax: 0 });
  for (let count = 0; count < BATCHES; count++) log.append({ count: 2, bytes: 40, timestamp: 1000 * count });
  return log;
}

/** Runs each kind of read that clients and followers use. Returns the outcomes, with errors as their codes. */
async function serve(log: LogFixture): Promise<string[]> {
  const outcomes: string[] = [];
  const record = async (request: Promise<unknown>): Promise<void> => {
    outcomes.push(
      await log.settle(request).then(
        () => "answered",
        (error: unknown) => errorCode(error) ?? `no code: ${String(error)}`,
      ),
    );
  };
  for (let offset = 0; offset <= log.log.endOffset; offset++) {
    for (const maxBytes of [1, 200, 100_000])
      for (const minOneMessage of [true, false])
        await record(log.log.read({ offset, maxBytes, maxOffset: log.log.endOffset, minOneMessage }));
  }
  for (const timestamp of [0, 1500, 100_000]) await record(log.log.offsetForTimestamp(timestamp));
  return outcomes;
}

test.each([0, 1])(
  "with any header bit of batch %i flipped, reads succeed or fail with an error code, and other segments still work",
  async (batch) => {
    const content = fixture().content(SEGMENT);
    const sizeBytes = declaredBatchSize(content, 0, content.length);
    const problems: string[] = [];
    for (let bit = 0; bit < 8 * BATCH_HEADER_BYTES; bit += shortOrFull(7, 1)) {
      const log = fixture();
      const reported = new Set<number>();
      log.log.onCorrupt = (baseOffset) => reported.add(baseOffset);
      const corrupted = Buffer.from(content);
      const byte = batch * sizeBytes + (bit >> 3);
      corrupted.writeUInt8(corrupted.readUInt8(byte) ^ (1 << (bit & 7)), byte);
      log.write(SEGMENT, corrupted);
      problems.push(
        ...(await serve(log)).filter((outcome) => outcome.startsWith("no code")),
        ...log.context.ioErrors.map(String),
        ...log.world.failures.map(({ reason }) => String(reason)),
      );
      const { endOffset } = log.log;
      const last = (await log.read(endOffset - 2)).join();
      if (last !== `${endOffset - 2},${endOffset - 1}`) problems.push(`bit ${bit}: the last segment reads ${last}`);
      // Only the scrubber checks the leader epoch, in bytes 12 to 15.
      const isProtected = bit >> 3 >= 16 || bit >> 3 < 12;
      if (isProtected && [...reported].join() !== "0") problems.push(`bit ${bit} is not reported`);
    }
    expect(problems).toEqual([]);
  },
);
