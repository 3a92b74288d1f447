import type { Fields } from "../../codec/model.ts";
import type { Input, Schema } from "../../codec/schema.ts";
import { Writer, type Deferred } from "../../codec/writer.ts";
import type { Steps } from "../../lib/async/steps.ts";

interface Part<F extends Fields> {
  readonly schema: Schema<F>;
  readonly version: number;
  readonly value: Input<Schema<F>>;
}

/** Encodes a message for the wire: int32 length, header, body. Record batches are not copied. */
export function encodeFrame<H extends Fields, B extends Fields>(header: Part<H>, body: Part<B>): readonly Buffer[] {
  const writer = beginFrame(header);
  body.schema.write(writer, body.value, body.version);
  return withLength(writer.length, writer.finish());
}

/** Like `encodeFrame`, for a body that may have deferred bytes. */
export function encodeDeferredFrame<H extends Fields, B extends Fields>(
  header: Part<H>,
  body: Part<B>,
): readonly (Buffer | Deferred)[] {
  const writer = beginFrame(header);
  body.schema.write(writer, body.value, body.version);
  return withLength(writer.length, writer.finishDeferred());
}

export function* encodeFrameInSteps<H extends Fields, B extends Fields>(
  header: Part<H>,
  body: Part<B>,
): Steps<readonly (Buffer | Deferred)[]> {
  const writer = beginFrame(header);
  yield* body.schema.writeInSteps(writer, body.value, body.version);
  return withLength(writer.length, writer.finishDeferred());
}

function beginFrame<H extends Fields>(header: Part<H>): Writer {
  const writer = new Writer();
  writer.int32(0);
  header.schema.write(writer, header.value, header.version);
  return writer;
}

function withLength<T extends readonly (Buffer | Deferred)[]>(frameBytes: number, chunks: T): T {
  Writer.patchInt32(chunks, 0, frameBytes - 4);
  return chunks;
}
