import type { IncomingMessage } from "node:http";
import { httpAttempts } from "../sockets/connect.ts";

export interface HttpRequest {
  readonly url: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
  /** The authorities to trust, in PEM. By default Node's own. */
  readonly ca: string | undefined;
  readonly timeoutMs: number;
}

const RESPONSE_BYTES_MAX = 32 * 1024 ** 2;

/** Follows no redirect. Unlike `fetch`, it can trust an authority of its own, and sends the path as it is. */
export async function sendHttp({
  url,
  body,
  ca,
  timeoutMs,
  ...rest
}: HttpRequest): Promise<{ status: number; body: string }> {
  const { request } = url.startsWith("https:") ? await import("node:https") : await import("node:http");
  const signal = AbortSignal.timeout(timeoutMs);
  const path = url.replace(/^\w+:\/\/[^/]*/, "");
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(url, { ...rest, path, signal, ...httpAttempts, ...(ca !== undefined && { ca }) }, resolve)
        .on("error", reject)
        .end(body);
    });
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > RESPONSE_BYTES_MAX)
        throw new Error(`the response is larger than ${RESPONSE_BYTES_MAX / 1024 ** 2} MiB`);
      chunks.push(chunk);
    }
    return { status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString() };
  } catch (error) {
    if (signal.aborted) throw new Error(`no response within ${timeoutMs} ms`, { cause: error });
    // A name with several addresses fails with an error for each, and no message of its own.
    throw error instanceof AggregateError ? (error.errors[0] as Error) : error;
  }
}
