import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { routes as realRoutes } from "../../src/console/routes/index.ts";
import { BODY_BYTES_MAX, createApp, type AppOptions } from "../../src/console/server/app.ts";
import { openContext } from "../../src/console/server/context.ts";
import { download, NO_INPUT, route, splitKey, stream } from "../../src/console/server/route.ts";
import { SESSION_MS, TICKET_MS } from "../../src/console/server/sessions.ts";
import { realClock } from "../../src/host/real/clock.ts";
import { realHost } from "../../src/host/real/host.ts";
import { OperationalError } from "../../src/lib/error.ts";
import { freePort } from "../support/harness/processes.ts";

const TOKEN = "a-token-of-enough-length";
const ticks = { made: 0, ended: false };
const routes = {
  "GET /echo/:id": route({
    summary: "",
    changes: false,
    input: z.object({ id: z.int(), name: z.string().optional(), list: z.array(z.int()).optional() }),
    handle: (input) => input,
  }),
  "POST /fail": route({
    summary: "",
    changes: true,
    input: z.object({ code: z.string().optional() }),
    handle({ code }) {
      throw code === undefined ? new TypeError("a bug") : new OperationalError(code, "it failed");
    },
  }),
  "GET /ticks": stream({
    summary: "",
    input: z.object({ failAt: z.int().optional() }),
    async *handle({ failAt }) {
      try {
        for (ticks.made = 0; ticks.made !== failAt;) yield `tick\n\n${++ticks.made}`;
        throw new OperationalError("ERR_TICKS", "no more");
      } finally {
        ticks.ended = true;
      }
    },
  }),
  "GET /file": download({
    summary: "",
    input: NO_INPUT,
    handle: () => ({ filename: 'a"\r\n/b.txt', body: ReadableStream.from(["<b>", Buffer.from("é")]) }),
  }),
};

// No test here gets as far as a broker.
const bootstrap = [{ host: "127.0.0.1", port: await freePort() }];

function serve(options: Partial<AppOptions> & { readOnly?: boolean } = {}) {
  const context = openContext(realHost({ logLevel: "silent" }), { bootstrap, ...options });
  afterAll(() => context.close());
  const app = createApp(context, { routes, assets: new Map([["index.html", Buffer.from("page")]]), ...options });
  return async (key: string, headers: Record<string, string> = {}, body?: string) => {
    const [method = "", path = ""] = key.split(" ");
    const all = { host: "localhost:8080", "content-type": "application/json", ...headers };
    return app.request(path, { method, headers: all, body: body ?? null });
  };
}

async function outcome(pending: Promise<Response>): Promise<string> {
  const response = await pending;
  return response.ok
    ? "ok"
    : `${response.status} ${((await response.json()) as { error: { code: string } }).error.code}`;
}

describe("routes", () => {
  const request = serve();

  test("read a URL's values by their declared types", async () => {
    const response = await request("GET /api/echo/7?name=123&list=[1,2]");
    expect(await response.json()).toEqual({ id: 7, name: "123", list: [1, 2] });
  });

  test.each([
    ["GET /api/echo/x", undefined, "400 ERR_INPUT"],
    ["GET /api/echo/1?nmae=x", undefined, "400 ERR_INPUT"],
    ["POST /api/fail", "{", "400 ERR_INPUT"],
    ["POST /api/fail", "[]", "400 ERR_INPUT"],
    ["POST /api/fail", '{"code":"TOPIC_ALREADY_EXISTS"}', "409 TOPIC_ALREADY_EXISTS"],
    ["POST /api/fail", '{"code":"UNKNOWN_TOPIC_OR_PARTITION"}', "404 UNKNOWN_TOPIC_OR_PARTITION"],
    ["POST /api/fail", '{"code":"ECONNREFUSED"}', "502 ECONNREFUSED"],
    ["POST /api/fail", "{}", "500 ERR_INTERNAL"],
    ["GET /api/fail", undefined, "404 ERR_NO_ROUTE"],
    ["GET /assets/..%2Fconsole-process.js", undefined, "404 ERR_NO_ROUTE"],
  ])("%s with %s gives %s", async (key, body, expected) => {
    expect(await outcome(request(key, {}, body))).toBe(expected);
  });

  test("take only JSON, up to a limit", async () => {
    expect(await outcome(request("POST /api/fail", { "content-type": "text/plain" }, "{}"))).toBe("415 ERR_INPUT");
    expect(await outcome(request("POST /api/fail", {}, "{}".padEnd(BODY_BYTES_MAX + 1)))).toBe("413 ERR_INPUT");
  });

  test("a stream produces events only as they are read, and ends with its reader", async () => {
    const reader = (await request("GET /api/ticks")).body!.getReader();
    for (let frame = 0; frame < 4; frame++) await reader.read();
    await new Promise((done) => setImmediate(done));
    expect(ticks).toEqual({ made: 3, ended: false });
    await reader.cancel();
    expect(ticks).toEqual({ made: 3, ended: true });
  });

  test("a stream reports a failure as its last event", async () => {
    expect(await (await request("GET /api/ticks?failAt=1")).text()).toBe(
      ': open\n\ndata: "tick\\n\\n1"\n\nevent: error\ndata: {"error":{"code":"ERR_TICKS","message":"no more"}}\n\n',
    );
  });

  test("a download is never shown as a page", async () => {
    const response = await request("GET /api/file");
    expect(response.headers.get("content-disposition")).toBe('attachment; filename="a____b.txt"');
    expect(await response.text()).toBe("<b>é");
  });

  test.each(["GET /topics/a", "GET /api/echo/1", "GET /api/nothing"])("%s has the security headers", async (key) => {
    const { headers } = await request(key);
    expect(headers.get("content-security-policy")).toMatch(
      /^default-src 'none'; script-src 'self';.* frame-ancestors 'none'$/,
    );
    expect(headers.get("x-content-type-options")).toBe("nosniff");
  });
});

describe("Host and Origin", () => {
  const request = serve({ allowedHosts: ["Console.test"] });

  test.each([
    [{ host: "127.0.0.1:8080" }, "ok"],
    [{ host: "[::1]:8080" }, "ok"],
    [{ host: "console.TEST", origin: "https://console.test" }, "ok"],
    [{ origin: "http://localhost:8080", "sec-fetch-site": "same-origin" }, "ok"],
    [{ host: "other.test:8080", origin: "http://other.test:8080" }, "403 ERR_HOST"],
    [{ host: "127.0.0.1.other.test" }, "403 ERR_HOST"],
    [{ host: "localhost.other.test" }, "403 ERR_HOST"],
    [{ host: "" }, "403 ERR_HOST"],
    [{ origin: "http://other.test" }, "403 ERR_ORIGIN"],
    [{ origin: "http://localhost:3000" }, "403 ERR_ORIGIN"],
    [{ origin: "null" }, "403 ERR_ORIGIN"],
    [{ "sec-fetch-site": "same-site" }, "403 ERR_ORIGIN"],
  ])("%j: %s", async (headers, expected) => {
    expect(await outcome(request("GET /api/echo/1", headers))).toBe(expected);
  });

  test("a link on another site opens a page", async () => {
    expect(await outcome(request("GET /topics", { "sec-fetch-site": "cross-site" }))).toBe("ok");
  });
});

describe("a token", () => {
  const [request, restarted] = [serve({ token: TOKEN }), serve({ token: TOKEN })];

  test.each([{}, { authorization: "Bearer x" }, { authorization: `Bearer ${TOKEN}x` }, { cookie: "odradek-8080=" }])(
    "is required: %j",
    async (headers) => expect(await outcome(request("GET /api/echo/1", headers))).toBe("401 ERR_TOKEN"),
  );

  const bearer = { authorization: `Bearer ${TOKEN}` };
  const signIn = async () => ({
    "odradek-session": (await (await request("POST /api/sign-in", bearer)).json()).session,
  });
  const wait = (ms: number): void => {
    const clock = vi.spyOn(realClock, "wallMs").mockReturnValue(Date.now() + ms);
    onTestFinished(() => clock.mockRestore());
  };

  test("gives no cookie, which other ports would receive", async () => {
    for (const key of ["GET /api/echo/1", "POST /api/sign-in"]) {
      const { status, headers } = await request(key, bearer);
      expect([status, headers.get("set-cookie")]).toEqual([200, null]);
    }
  });

  test("gives a session for one origin of one console, which can't be extended", async () => {
    const session = await signIn();
    expect(await outcome(request("GET /api/echo/1", session))).toBe("ok");
    for (const refused of [
      request("GET /api/echo/1", { ...session, host: "localhost:3000" }),
      request("GET /api/echo/1", { "odradek-session": `9${session["odradek-session"]}` }),
      request(`GET /api/echo/1?ticket=${session["odradek-session"]}`),
      request("POST /api/sign-in", session),
      restarted("GET /api/echo/1", session),
    ])
      expect(await outcome(refused)).toBe("401 ERR_TOKEN");
  });

  test("a session expires, and its streams with it", async () => {
    const session = await signIn();
    const events = await request("GET /api/ticks", session);
    wait(SESSION_MS + 1000);
    expect(await outcome(request("GET /api/echo/1", session))).toBe("401 ERR_TOKEN");
    expect(await events.text()).toMatch(/event: error\ndata: .*ERR_TOKEN.*\n\n$/);
    expect(await outcome(request("GET /api/echo/1", bearer))).toBe("ok");
  });

  test("a ticket opens one address for a minute", async () => {
    const ask = async (url: string) =>
      (await (await request("POST /api/ticket", await signIn(), JSON.stringify({ url }))).json()).url;
    const url = await ask("/api/echo/1?name=a%20b%26");
    expect(await (await request(`GET ${url}`)).json()).toEqual({ id: 1, name: "a b&" });
    expect(await outcome(request(`GET ${await ask("/api/file")}`))).toBe("ok");
    for (const key of [`GET ${url.replace("/1", "/2")}`, `GET ${url}&list=[1]`, `POST ${await ask("/api/fail")}`])
      expect(await outcome(request(key))).toBe("401 ERR_TOKEN");
    expect(await outcome(request("POST /api/ticket", {}, '{"url": "/api/file"}'))).toBe("401 ERR_TOKEN");
    wait(TICKET_MS + 1000);
    expect(await outcome(request(`GET ${url}`))).toBe("401 ERR_TOKEN");
  });
});

describe("a read-only console", () => {
  const request = serve({ routes: realRoutes, readOnly: true });

  test("refuses every route that is not a GET, a search or a check", async () => {
    for (const [key, { changes }] of Object.entries(realRoutes)) {
      const { method, path } = splitKey(key);
      expect([key, changes]).toEqual([key, method !== "GET" && !/\/(search|check)$/.test(path)]);
      if (changes) expect(await outcome(request(`${method} ${path.replace(/:\w+/g, "1")}`))).toBe("403 ERR_READ_ONLY");
    }
  });
});
