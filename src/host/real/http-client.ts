import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { errorCode, OperationalError, toError } from "../../lib/error.ts";
import type { HttpClient, HttpRequest, HttpResponse } from "../http-client.ts";
import type { TrustHost } from "../tls/default-trust.ts";

/** Like Java's client, it trusts the default trust store, and not that of a listener. */
export function realHttpClient(host: TrustHost): HttpClient {
  return {
    request(request) {
      const signal = AbortSignal.timeout(request.timeoutMs);
      return exchange(host, request, signal).catch((thrown: unknown) => {
        const error = toError(thrown);
        if (error instanceof OperationalError) throw new OperationalError("ERR_HTTP", error.message);
        const problem = signal.aborted
          ? `no response within ${request.timeoutMs} ms`
          : `the request failed (${errorCode(error) ?? error.name})`;
        throw new OperationalError("ERR_HTTP", problem);
      });
    },
  };
}

async function exchange(
  host: TrustHost,
  { url, post, bytesMax }: HttpRequest,
  signal: AbortSignal,
): Promise<HttpResponse> {
  const isSecure = new URL(url).protocol === "https:";
  const { request } = await (isSecure ? import("node:https") : import("node:http"));
  const { loadTrustedOrDefault } = await import("../tls/default-trust.ts");
  const trusted = isSecure ? (await loadTrustedOrDefault(host, undefined)).trusted : undefined;
  const form = post && { authorization: post.authorization, "content-type": "application/x-www-form-urlencoded" };
  const sent = request(url, {
    method: post === undefined ? "GET" : "POST",
    headers: { accept: "application/json", "user-agent": "odradek", ...form },
    agent: false,
    signal,
    ...(trusted !== undefined && { ca: [...trusted], allowPartialTrustChain: true }),
  });
  // A later error also ends the response.
  sent.on("error", () => undefined).end(post && new URLSearchParams(post.form).toString());
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new OperationalError("ERR_HTTP", `the response is longer than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return { status: response.statusCode ?? 0, body: Buffer.concat(chunks) };
}
