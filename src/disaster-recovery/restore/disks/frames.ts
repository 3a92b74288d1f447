import { restoreError, type RestoreStep, type StepBody } from "./steps.ts";

/** Carries a step and its body to another process. A frame is a length of 4 bytes and then a chunk. The first has the step. */

const LENGTH_BYTES = 4;
const FRAME_BYTES_MAX = 2 ** 30;
/** Raise it when a step or its result changes. */
const VERSION = 1;

export async function* encodeStep(step: RestoreStep, body?: StepBody): AsyncGenerator<Buffer> {
  yield* frameOf(Buffer.from(JSON.stringify({ version: VERSION, step })));
  for await (const chunk of body ?? []) yield* frameOf(chunk);
}

export async function decodeStep(input: AsyncIterable<Buffer>): Promise<{ step: RestoreStep; body: StepBody }> {
  const body = framesIn(input);
  const { done, value } = await body.next();
  if (done === true) throw restoreError("the standard input has no step of a restore");
  const { version, step } = JSON.parse(value.toString()) as { version: number; step: RestoreStep };
  if (version !== VERSION) throw restoreError("the server has another version of Odradek. Run odradek deploy first");
  return { step, body };
}

function frameOf(chunk: Buffer): Buffer[] {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(chunk.length);
  return [length, chunk];
}

/** Drops a last frame that was cut off. All frames share one buffer. */
async function* framesIn(input: AsyncIterable<Buffer>): StepBody {
  const length = Buffer.alloc(LENGTH_BYTES);
  let room = Buffer.alloc(0);
  let filling = length;
  let filled = 0;
  for await (const piece of input) {
    for (let at = 0; ;) {
      const copied = piece.copy(filling, filled, at);
      at += copied;
      filled += copied;
      if (filled < filling.length) break;
      filled = 0;
      if (filling !== length) {
        yield filling;
        filling = length;
        continue;
      }
      const bytes = length.readUInt32BE();
      if (bytes > FRAME_BYTES_MAX) throw restoreError(`a frame of ${bytes} bytes exceeds the limit of 1 GiB`);
      if (bytes > room.length) room = Buffer.allocUnsafeSlow(Math.max(bytes, 2 * room.length));
      filling = room.subarray(0, bytes);
    }
  }
}
