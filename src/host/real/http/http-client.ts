import type { RequestOptions } from "node:https";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import { javaProxyFor, type JavaProxy } from "../../../lib/java/java-proxy.ts";
import type { HttpClient, HttpRequest, HttpResponse } from "../../http-client.ts";
import type { TrustHost } from "../../tls/default-trust.ts";
import { httpAttempts } from "../sockets/connect.ts";
import { anchorOptions } from "../tls/tls-context.ts";
import { httpError, readBody, send } from "./http-request.ts";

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
      const response = await send(hop.url, await optionsFor(host, hop, proxy, signal), hop.body);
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

async function optionsFor(
  host: TrustHost,
  { url, authorization, body }: Hop,
  proxy: JavaProxy | undefined,
  signal: AbortSignal,
): Promise<RequestOptions> {
  const { loadTrustedOrDefault } = await import("../../tls/default-trust.ts");
  const trusted = url.protocol === "https:" ? (await loadTrustedOrDefault(host, undefined)).trusted : undefined;
  return {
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
    ...(trusted !== undefined && anchorOptions(trusted)),
    ...(proxy !== undefined && (await through(proxy.url, url, signal))),
  };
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
