import type { ErrorBody } from "./errors.ts";
import type { Download } from "./route.ts";

/** Reads from `chunks` only as fast as the connection takes them. */
function pulled(chunks: AsyncIterable<string | Uint8Array>): ReadableStream<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]();
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await iterator.next();
        if (done === true) controller.close();
        else controller.enqueue(typeof value === "string" ? Buffer.from(value) : value);
      },
      async cancel() {
        await iterator.return?.();
      },
    },
    { highWaterMark: 0 },
  );
}

/** Server-sent events. The last one is `end` or `error`, so a stream without either has been cut off. */
export function eventResponse(events: AsyncIterable<unknown>, failed: (error: unknown) => ErrorBody): Response {
  async function* frames(): AsyncGenerator<string> {
    yield ": open\n\n";
    try {
      for await (const event of events) yield `data: ${JSON.stringify(event)}\n\n`;
      yield "event: end\ndata: null\n\n";
    } catch (error) {
      yield `event: error\ndata: ${JSON.stringify(failed(error))}\n\n`;
    }
  }
  return new Response(pulled(frames()), {
    headers: { "content-type": "text/event-stream", "transfer-encoding": "chunked", "x-accel-buffering": "no" },
  });
}

export function downloadResponse({ filename, body }: Download): Response {
  return new Response(pulled(body), {
    headers: {
      "content-type": "application/octet-stream",
      "transfer-encoding": "chunked",
      "content-disposition": `attachment; filename="${filename.replace(/[^\w.-]/g, "_")}"`,
    },
  });
}
