import { once } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { hostname } from "node:os";
import { must } from "../../../lib/assert.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import { toError } from "../../../lib/error.ts";
import { hostHeaderCheck } from "../../../lib/network/host-header.ts";
import { printable } from "../../../lib/text/printable.ts";
import type { ListenOptions } from "../../net.ts";
import { bindAll, hostOption } from "../net.ts";
import { HEADER_LIMITS, limitFirstHeaders } from "./request-limits.ts";

/** A response to GET. One chunk is written per event-loop turn. */
export interface Page {
  readonly status: number;
  readonly contentType: string;
  readonly chunks: Iterable<string>;
}

export interface HttpOptions extends Omit<ListenOptions, "makeRoom"> {
  /** Page handlers by URL path. */
  readonly pages: Readonly<Record<string, () => Promise<Page>>>;
  /** Handlers by the prefix of a path. They get the rest of the path, and the query. */
  readonly below?: Readonly<Record<string, (rest: string, query: URLSearchParams) => Promise<Page>>>;
  /** Closes connections that neither send nor read for this long; 0 never does. */
  readonly idleTimeoutMs?: number;
}

export interface HttpServer {
  readonly port: number;
  close(): Promise<void>;
}

/** The only clients are scrapers and probes, so connections are few and requests small. */
const CONNECTIONS_MAX = 64;
const HEADER_BYTES_MAX = 8192;
const REQUEST_MS_MAX = 10_000;
/** How a container reaches its host's loopback address. Nobody can own these names. */
const CONTAINER_HOSTS = ["host.docker.internal", "host.containers.internal"];

/**
 * Serves read-only pages over HTTP. node:http is imported lazily, so a process that serves no pages never loads it.
 * On a loopback address, it refuses foreign host names. Rejects with bind errors such as EADDRINUSE.
 */
export async function serveHttp(options: HttpOptions): Promise<HttpServer> {
  const { host, idleTimeoutMs } = options;
  const { createServer } = await import("node:http");
  let isKnownHost: ReturnType<typeof hostHeaderCheck> | undefined;
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    // Probes may send no Host header, but browsers always do.
    if (isKnownHost?.(request.headers.host ?? "localhost") === false)
      return respond(response, 403, "Unknown name in the Host header. Use localhost or an IP address.\n");
    handleRequest(options, request, response).catch((error: unknown) => {
      if (response.headersSent) response.destroy();
      else respond(response, 500, `${printable(toError(error).message)}\n`);
    });
  };
  const servers = await bindAll(options, async (address, port): Promise<Server> => {
    const server = createServer(
      { ...HEADER_LIMITS, maxHeaderSize: HEADER_BYTES_MAX, requestTimeout: REQUEST_MS_MAX },
      serve,
    );
    limitFirstHeaders(server);
    server.maxConnections = CONNECTIONS_MAX;
    if (idleTimeoutMs !== undefined) server.timeout = server.keepAliveTimeout = idleTimeoutMs;
    await once(server.listen({ port, ...hostOption(address) }), "listening");
    return server;
  });
  const bound = must(servers[0], "listening server").address() as AddressInfo;
  if (isLoopback(bound.address.replace(/^::ffff:/, "")))
    isKnownHost = hostHeaderCheck([host ?? "localhost", hostname(), ...CONTAINER_HOSTS]);
  return {
    port: bound.port,
    async close() {
      await Promise.all(servers.map(closeServer));
    },
  };
}

async function closeServer(server: Server): Promise<void> {
  server.close();
  server.closeAllConnections();
  await once(server, "close");
}

function findPage({ pages, below = {} }: HttpOptions, url: string): (() => Promise<Page>) | undefined {
  const [, path = "", query] = /^([^?#]*)(?:\?([^#]*))?/.exec(url) ?? [];
  if (Object.hasOwn(pages, path)) return pages[path];
  for (const [prefix, page] of Object.entries(below))
    if (path.startsWith(prefix)) return () => page(path.slice(prefix.length), new URLSearchParams(query));
  return undefined;
}

async function handleRequest(options: HttpOptions, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const page = findPage(options, request.url ?? "");
  if (page === undefined)
    return respond(response, 404, `Not found. Available paths: ${Object.keys(options.pages).join(" and ")}\n`);
  if (request.method !== "GET" && request.method !== "HEAD") {
    response.setHeader("Allow", "GET, HEAD");
    return respond(response, 405, "Method not allowed. Use GET or HEAD.\n");
  }
  const { status, contentType, chunks } = await page();
  response.writeHead(status, { "Content-Type": contentType });
  if (request.method === "GET") {
    for (const chunk of chunks) {
      if (response.destroyed) return;
      if (!response.write(chunk)) await drainedOrClosed(response);
      // A socket that has room drains within the same turn.
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  response.end();
}

function drainedOrClosed(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      response.off("drain", done).off("close", done);
      resolve();
    };
    response.on("drain", done).on("close", done);
  });
}

function respond(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "Content-Type": "text/plain; charset=utf-8" });
  response.end(text);
}
