import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import type { HttpClient, HttpRequest, HttpResponse } from "../http-client.ts";

export const realHttpClient: HttpClient = {
  request: (request) =>
    exchange(request).catch((thrown: unknown) => {
      const error = toError(thrown);
      if (error instanceof OperationalError) throw error;
      const problem =
        error.name === "TimeoutError"
          ? `no response within ${request.timeoutMs} ms`
          : `the request failed (${errorCode(error.cause) ?? error.name})`;
      throw new OperationalError("ERR_HTTP", problem);
    }),
};

async function exchange({ url, post, timeoutMs, bytesMax }: HttpRequest): Promise<HttpResponse> {
  const response = await fetch(url, {
    redirect: "manual",
    signal: AbortSignal.timeout(timeoutMs),
    headers: { accept: "application/json", ...(post !== undefined && { authorization: post.authorization }) },
    ...(post !== undefined && { method: "POST", body: new URLSearchParams(post.form) }),
  });
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (response.body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new OperationalError("ERR_HTTP", `the response is longer than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return { status: response.status, body: Buffer.concat(chunks) };
}
