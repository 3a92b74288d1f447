// @isolated
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { realNetwork } from "../net.ts";
import { redirectsText, withRedirectsOf } from "./redirects.ts";

test("redirects the listed addresses, from the moment that the file exists", async () => {
  const directory = temporaryDirectory();
  const listen = () => realNetwork.listen({ host: "127.0.0.1", port: 0 }, (connection) => connection.destroy());
  const [first, second] = [await listen(), await listen()];
  onTestFinished(async () => {
    directory.remove();
    await Promise.all([first.close(), second.close()]);
  });
  const path = join(directory.path, "redirects");
  const net = withRedirectsOf({ ODRADEK_REDIRECTS: path }, realNetwork);
  const reached = async (host: string, port: number) => {
    const connection = await net.connect({ host, port, timeoutMs: 5000 });
    connection.destroy();
    return connection.remotePort;
  };
  expect(await reached("localhost", first.port)).toBe(first.port);
  writeFileSync(path, redirectsText([{ from: { host: "LocalHost", port: first.port }, to: second }]));
  expect(await reached("localhost", first.port)).toBe(second.port);
  expect(await reached("127.0.0.1", first.port)).toBe(first.port);
});
