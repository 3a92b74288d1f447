import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import { javaProxyFor, type JavaProxy } from "../../../lib/java/java-proxy.ts";
import type { HttpClient, HttpRequest, HttpResponse } from "../../http-client.ts";
import type { TrustHost } from "../../tls/default-trust.ts";
import { httpAttempts } from "../sockets/connect.ts";
import { anchorOptions } from "../tls/tls-context.ts";

/** As in Java. */
const REDIRECTS_MAX = 20;
const REDIRECTS_TO_GET = [301, 302, 303];
const REDIRECTS = [...REDIRECTS_TO_GET, 307, 308];

/** One request of a chain of redirects. */
interface Hop {
  readonly url: URL;
  readonly authorization: string | undefined;
  /** Without it the request is a GET. */
  readonly body: string | undefined;
}

/** Like Java's client, it trusts the default trust store, and not that of a listener, and obeys the proxy options. */
export function realHttpClient(host: TrustHost): HttpClient {
  return { request: (request) => follow(host, request) };
}

async function follow(host: TrustHost, { url, post, timeoutMs, bytesMax }: HttpRequest): Promise<HttpResponse> {
  const signal = AbortSignal.timeout(timeoutMs);
  let proxy: JavaProxy | undefined;
  try {
    const body = post && new URLSearchParams(post.form).toString();
    let hop: Hop = { url: new URL(url), authorization: post?.authorization, body };
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      proxy = javaProxyFor(host.environment ?? {}, hop.url);
      const response = await send(host, hop, proxy, signal);
      const { statusCode: status = 0, headers } = response;
      if (!REDIRECTS.includes(status) || headers.location === undefined)
        return { status, body: await readBody(response, bytesMax) };
      response.destroy();
      hop = redirected(hop, status, headers.location);
    }
    throw httpError(`it redirects more than ${REDIRECTS_MAX} times`);
  } catch (thrown) {
    const error = toError(thrown);
    const failure = signal.aborted
      ? `no response within ${timeoutMs} ms`
      : `the request failed (${errorCode(error) ?? error.name})`;
    const route = proxy === undefined ? "" : `, through the proxy ${proxy.url.host} (${proxy.setting})`;
    throw httpError((error instanceof OperationalError ? error.message : failure) + route);
  }
}

function redirected(from: Hop, status: number, location: string): Hop {
  const url = URL.parse(location, from.url.href);
  if (url === null || !/^https?:$/.test(url.protocol)) throw httpError("it redirects to an invalid URL");
  if (from.url.protocol === "https:" && url.protocol === "http:")
    throw httpError("it redirects from https to http, which is not followed");
  url.username = url.password = "";
  return {
    url,
    authorization: url.origin === from.url.origin ? from.authorization : undefined,
    body: REDIRECTS_TO_GET.includes(status) ? undefined : from.body,
  };
}

async function send(
  host: TrustHost,
  { url, authorization, body }: Hop,
  proxy: JavaProxy | undefined,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const isSecure = url.protocol === "https:";
  const { request } = await (isSecure ? import("node:https") : import("node:http"));
  const { loadTrustedOrDefault } = await import("../../tls/default-trust.ts");
  const trusted = isSecure ? (await loadTrustedOrDefault(host, undefined)).trusted : undefined;
  const sent = request(url, {
    method: body === undefined ? "GET" : "POST",
    headers: {
      host: url.host,
      accept: "application/json",
      "user-agent": "odradek",
      ...(authorization !== undefined && { authorization }),
      ...(body !== undefined && { "content-type": "application/x-www-form-urlencoded" }),
    },
    agent: false,
    signal,
    ...httpAttempts,
    ...(trusted !== undefined && anchorOptions(trusted)),
    ...(proxy !== undefined && (await through(proxy.url, url, signal))),
  });
  // The agent would pass a proxy's refusal off as the server's response, which only TLS can vouch for.
  sent.once("proxyConnect", ({ statusCode }: { statusCode: number }) => {
    if (statusCode !== 200) sent.emit("error", httpError(`the tunnel was refused with HTTP status ${statusCode}`));
  });
  // A later error also ends the response.
  sent.on("error", () => undefined).end(body);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return response;
}

/** A proxy tunnels https, and is sent the whole URL for http. */
async function through(proxy: URL, url: URL, signal: AbortSignal): Promise<RequestOptions> {
  if (url.protocol === "https:") {
    const { HttpsProxyAgent } = await import("https-proxy-agent");
    return { agent: new HttpsProxyAgent(proxy, { signal, ...httpAttempts }) };
  }
  const path = url.origin + url.pathname + url.search;
  return { hostname: proxy.hostname.replace(/^\[|\]$/g, ""), port: proxy.port || 80, path };
}

async function readBody(response: IncomingMessage, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw httpError(`the response is longer than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function httpError(problem: string): OperationalError {
  return new OperationalError("ERR_HTTP", problem);
}
