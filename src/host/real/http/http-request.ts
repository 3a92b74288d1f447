import type { IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { OperationalError } from "../../../lib/error.ts";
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
  const signal = AbortSignal.timeout(timeoutMs);
  const path = url.replace(/^\w+:\/\/[^/]*/, "");
  try {
    const response = await send(new URL(url), { ...rest, path, signal, ...(ca !== undefined && { ca }) }, body);
    return { status: response.statusCode ?? 0, body: (await readBody(response, RESPONSE_BYTES_MAX)).toString() };
  } catch (error) {
    if (signal.aborted) throw new Error(`no response within ${timeoutMs} ms`, { cause: error });
    // A name with several addresses fails with an error for each, and no message of its own.
    throw error instanceof AggregateError ? (error.errors[0] as Error) : error;
  }
}

/** Resolves when the response's headers have arrived. */
export async function send(url: URL, options: RequestOptions, body: string | undefined): Promise<IncomingMessage> {
  const { request } = await (url.protocol === "https:" ? import("node:https") : import("node:http"));
  return new Promise((resolve, reject) => {
    request(url, { ...httpAttempts, ...options }, resolve)
      .on("error", reject)
      // A proxy's agent would pass its refusal off as the server's response, which only TLS can vouch for.
      .once("proxyConnect", ({ statusCode }: { statusCode: number }) => {
        if (statusCode !== 200) reject(httpError(`the tunnel was refused with HTTP status ${statusCode}`));
      })
      .end(body);
  });
}

export async function readBody(response: IncomingMessage, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw httpError(`the response is longer than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export function httpError(problem: string): OperationalError {
  return new OperationalError("ERR_HTTP", problem);
}
