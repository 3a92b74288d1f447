// @isolated
import process from "node:process";
import { expect, onTestFinished, test, vi } from "vitest";
import { serveHttp } from "./http.ts";

/** Larger than a socket's write buffer, so that the server waits after every chunk. */
const CHUNK = "x".repeat(128 * 1024);

async function serve(chunks: Iterable<string>): Promise<string> {
  const server = await serveHttp({
    host: "127.0.0.1",
    port: 0,
    pages: { "/": () => Promise.resolve({ status: 200, contentType: "text/plain", chunks }) },
  });
  onTestFinished(() => server.close());
  return `http://127.0.0.1:${server.port}/`;
}

test("a page of many large chunks is sent whole, without a listener leak warning", async () => {
  const warnings: string[] = [];
  const onWarning = ({ name }: Error) => void warnings.push(name);
  process.on("warning", onWarning);
  onTestFinished(() => void process.off("warning", onWarning));
  const response = await fetch(await serve(Array.from({ length: 30 }, () => CHUNK)));
  expect((await response.text()).length).toBe(30 * CHUNK.length);
  expect(warnings).toEqual([]);
});

test("stops rendering a page when the client disconnects", async () => {
  let ended = false;
  function* endless() {
    try {
      for (;;) yield CHUNK;
    } finally {
      ended = true;
    }
  }
  const abort = new AbortController();
  await fetch(await serve(endless()), { signal: abort.signal });
  abort.abort();
  await vi.waitUntil(() => ended, { timeout: 4000 });
  expect(ended).toBe(true);
});
