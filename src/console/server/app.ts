import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { getPath } from "hono/utils/url";
import { z } from "zod";
import { toError } from "../../lib/error.ts";
import { withoutBasePath } from "../base-path.ts";
import { assetResponse, assetsAt, type Assets } from "./assets.ts";
import type { ConsoleContext } from "./context.ts";
import { DownloadOutcomes } from "./download-outcomes.ts";
import { describeError, HttpError } from "./errors.ts";
import { checkHost, checkOrigin, securityHeaders } from "./guards.ts";
import { inputReader } from "./input.ts";
import { downloadResponse, eventResponse } from "./responses.ts";
import { splitKey, type Download, type Routes } from "./route.ts";
import { Sessions, TICKET_PARAMETER } from "./sessions.ts";

export interface AppOptions {
  readonly routes: Routes;
  readonly assets?: Assets;
  /** Host names besides localhost by which the console may be reached. */
  readonly allowedHosts?: readonly string[];
  readonly basePath?: string;
  readonly token?: string | undefined;
}

/** Room for a record of Kafka's default maximum size, written in hex. */
export const BODY_BYTES_MAX = 4 * 1024 * 1024;

const readTicketInput = inputReader(z.object({ url: z.string().startsWith("/api/") }));

export function createApp(context: ConsoleContext, options: AppOptions): Hono {
  const { routes, allowedHosts = [], basePath = "", token } = options;
  const assets = assetsAt(basePath, options.assets ?? new Map());
  const failure = (thrown: unknown, signal: AbortSignal): ReturnType<typeof describeError> => {
    const described = describeError(thrown);
    if (described.status === 500 && !signal.aborted)
      context.host.log.error("Console request failed", { error: toError(thrown) });
    return described;
  };
  const app = new Hono({ getPath: (request) => withoutBasePath(basePath, getPath(request)) });
  app.onError((error, c) => {
    const { status, body } = failure(error, c.req.raw.signal);
    return Response.json(body, { status });
  });
  app.use(securityHeaders, checkHost(allowedHosts));
  app.use("/api/*", checkOrigin);
  const sessions = new Sessions(token, context.host.clock, basePath);
  app.use("/api/*", sessions.guard);
  app.use("/api/*", bodyLimit({ maxSize: BODY_BYTES_MAX, onError: tooLarge }));

  app.post("/api/sign-in", (c) => Response.json(sessions.open(c)));
  app.post("/api/sign-out", (c) => {
    sessions.close(c);
    return Response.json(null);
  });
  app.post("/api/ticket", async (c) => {
    const { url } = (await readTicketInput(c.req)) as { url: string };
    return Response.json({ url: sessions.ticketed(c, url) });
  });
  const outcomes = new DownloadOutcomes();
  app.post("/api/download-outcome", async (c) => {
    const { url } = (await readTicketInput(c.req)) as { url: string };
    return Response.json(outcomes.of(new URL(url, "http://console").searchParams.get(TICKET_PARAMETER) ?? ""));
  });

  for (const [key, route] of Object.entries(routes)) {
    const { method, path } = splitKey(key);
    const read = inputReader(route.input);
    app.on(method, path, async (c) => {
      if (route.changes && context.readOnly)
        throw new HttpError(403, "ERR_READ_ONLY", "this console is read-only: it changes nothing in the cluster");
      const { signal } = c.req.raw;
      const handle = async (): Promise<unknown> => route.handle((await read(c.req)) as never, context, signal);
      const ticket = route.kind === "download" ? c.req.query(TICKET_PARAMETER) : undefined;
      const result = await (ticket === undefined
        ? handle()
        : outcomes.follow(ticket, handle as () => Promise<Download>, (error) => describeError(error).body));
      if (route.kind === "json") return Response.json(result ?? null);
      if (route.kind === "download") return downloadResponse(result as Download);
      const events = checkedBeforeEach(result as AsyncIterable<unknown>, () => sessions.check(c));
      return eventResponse(events, (error) => failure(error, signal).body);
    });
  }

  app.all("/api/*", notFound);
  app.get("/assets/:name", (c) => assetResponse(assets, c.req.param("name")) ?? notFound());
  // The browser's router knows the pages.
  app.get("*", () => assetResponse(assets, "index.html") ?? notFound());
  app.all("*", notFound);
  return app;
}

/** A stream must not outlast the session that opened it. */
async function* checkedBeforeEach(events: AsyncIterable<unknown>, check: () => void): AsyncGenerator {
  for await (const event of events) {
    check();
    yield event;
  }
}

function notFound(): never {
  throw new HttpError(404, "ERR_NO_ROUTE", "there is no such route: docs/reference/console-api.md lists them");
}

function tooLarge(): never {
  throw new HttpError(413, "ERR_INPUT", `the request's body is larger than ${BODY_BYTES_MAX / 2 ** 20} MiB`);
}
