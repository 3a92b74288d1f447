import { existsSync, readFileSync, statSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { commandLineOf } from "../../src/host/real/process/command-line.ts";
import { expectConsoleServes } from "../support/clusters/console.ts";
import { freePlace, isAlive, odradek, ODRADEK, up } from "../support/clusters/local-cluster.ts";
import { childrenOf, HAS_PROC } from "../support/harness/process-table.ts";
import { eventually, ServerProcess } from "../support/harness/processes.ts";
import { expectAccessible, openPage, screenshot, useConsole } from "./harness.ts";

async function takenPort(): Promise<string> {
  const server = createServer();
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  onTestFinished(() => void server.close());
  return String((server.address() as AddressInfo).port);
}

describe("odradek up", () => {
  async function oneNode(...flags: string[]) {
    const place = await freePlace();
    onTestFinished(async () => {
      await odradek(["down", "--dir", place.directory]);
      place.remove();
    });
    return { ...place, flags: [...place.flags, "--nodes", "1", ...flags] };
  }

  test("starts the console's process at the first request, again after it dies, and ends it", async () => {
    const { ready, process: supervisor } = await up(await oneNode("--console-port", "0"));
    const consoles = () => childrenOf(ready.pids.up).filter((pid) => pid !== ready.pids.nodes["1"]);
    expect(consoles()).toEqual([]);
    await expectConsoleServes(ready.console);
    process.kill(consoles()[0]!, "SIGKILL");
    await eventually("the death is reported", () =>
      supervisor.output.includes("the console's process ended (SIGKILL)"),
    );
    await expectConsoleServes(ready.console);
    const [second] = consoles();
    expect(await supervisor.stop()).toBe(0);
    expect(isAlive(second!)).toBe(false);
  });

  test("a node that the console stops or kills stays down until it is started", async () => {
    const place = await oneNode("--console-port", "0");
    const { ready, process: supervisor } = await up(place);
    const post = async (path: string) => (await fetch(`${ready.console}/api/nodes/${path}`, { method: "POST" })).status;
    for (const action of ["stop", "kill"]) {
      expect(await post(`1/${action}`)).toBe(200);
      expect(childrenOf(ready.pids.up)).toHaveLength(1);
      expect(await Promise.all([post("1/start"), post("1/start")])).toEqual([200, 200]);
      expect(childrenOf(ready.pids.up)).toHaveLength(2);
      await eventually(
        "the broker is up",
        async () => (await odradek(["status", "--dir", place.directory])).code === 0,
      );
    }
    expect(await post("2/kill")).toBe(404);
    expect(await post("1/kill")).toBe(200);
    expect(await supervisor.stop()).toBe(0);
  });

  test("-d prints the address on a line of its own", async () => {
    const { stdout } = await odradek(["up", "-d", ...(await oneNode("--console-read-only")).flags]);
    const url = /^ready in .*\nconsole (http:\/\/localhost:\d+)\n$/.exec(stdout)?.[1];
    expect(await (await fetch(`${url}/api/session`)).json()).toMatchObject({ readOnly: true, controlsNodes: true });
  });

  test("runs without a console if its port is taken, or with --no-console", async () => {
    const taken = await odradek(["up", "-d", "--json", ...(await oneNode("--console-port", await takenPort())).flags]);
    expect(taken).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(/^running without the console .*EADDRINUSE/),
    });
    expect(JSON.parse(taken.stdout).console).toBeNull();
    expect((await up(await oneNode("--no-console"))).ready.console).toBeNull();
  });
});

describe("odradek console", () => {
  const cluster = useConsole();
  const command = (...flags: string[]) => ["console", "--bootstrap", cluster.ready.kafka.join(), ...flags];

  async function start(flags: string[], env = {}) {
    const server = new ServerProcess(ODRADEK, command("--json", ...flags), { env });
    onTestFinished(async () => void (await server.stop()));
    await eventually("the console listens", () => server.output.endsWith("\n"));
    const printed = JSON.parse(server.output) as { console: string; consoleTokenFile?: string };
    return { server, ...printed, url: `http://127.0.0.1:${new URL(printed.console).port}` };
  }

  test("takes the next free port from 8080, on loopback only", async () => {
    const first = await start([]);
    const second = await start([]);
    const [a = 0, b = 0] = [first, second].map(({ url }) => Number(new URL(url).port));
    expect([a >= 8080, b > a, b < 8180]).toEqual([true, true, true]);
    if (HAS_PROC)
      expect(readFileSync("/proc/net/tcp", "utf8")).toContain(
        `0100007F:${b.toString(16).toUpperCase()} 00000000:0000 0A`,
      );
    await expectConsoleServes(second.console);
    expect(await second.server.stop()).toBe(0);
  });

  test("says what is wrong with a port or a token", async () => {
    expect(await odradek(command("--port", await takenPort()))).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^the console cannot start .*--port\n$/),
    });
    expect(await odradek(command("--port", "65536"))).toMatchObject({ code: 2 });
    const short = new ServerProcess(ODRADEK, command(), { env: { ODRADEK_CONSOLE_TOKEN: "short" } });
    expect([await short.ended(), short.output]).toEqual([2, expect.stringContaining("16 to 256")]);
  });

  test("off loopback it needs a token, which is only in a private file", async () => {
    const { server, url, consoleTokenFile: file = "" } = await start(["--host", "0.0.0.0", "--port", "0"]);
    const token = readFileSync(file, "utf8").trim();
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect((await fetch(`${url}/api/session`)).status).toBe(401);

    const page = await openPage(cluster.browser, `${url}/topics`);
    await page.getByLabel("Token").fill("wrong");
    await page.keyboard.press("Enter");
    await page.getByText("That is not this console's token.").waitFor();
    await expectAccessible(page);
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
    await page.getByRole("navigation", { name: "Pages" }).waitFor();
    await page.reload();
    await page.getByRole("navigation", { name: "Pages" }).waitFor();
    expect(page.url()).toBe(`${url}/topics`);

    const pids = [server.child.pid!, ...childrenOf(server.child.pid)];
    expect(pids.map(commandLineOf).join() + server.output).not.toContain(token);
    await server.stop();
    expect(existsSync(file)).toBe(false);
  });

  test("takes its token from the environment, also on loopback", async () => {
    const token = "0123456789abcdef";
    const { url, consoleTokenFile } = await start(["--port", "0"], { ODRADEK_CONSOLE_TOKEN: token });
    const status = async (headers = {}) => (await fetch(`${url}/api/session`, { headers })).status;
    expect([consoleTokenFile, await status(), await status({ authorization: `Bearer ${token}` })]).toEqual([
      undefined,
      401,
      200,
    ]);
  });

  test("--read-only disables the buttons, and a page notices that the console has ended", async () => {
    const { server, url } = await start(["--port", "0", "--read-only"]);
    const page = await openPage(cluster.browser, `${url}/topics`);
    await page.getByText("Read-only", { exact: true }).waitFor();
    expect(await page.getByRole("button", { name: "Create topic" }).first().isDisabled()).toBe(true);
    await server.stop();
    await page.getByText("Disconnected").waitFor();
    await screenshot(page, "disconnected");
  });

  test("the keyboard reaches the pages, and the theme and the language are remembered", async () => {
    const page = await cluster.open("/nowhere");
    await page.getByText("There is no such page").waitFor();
    await page.keyboard.press("?");
    await page.getByRole("dialog", { name: "Keyboard shortcuts" }).waitFor();
    await expectAccessible(page);
    await screenshot(page, "shortcuts");
    await page.keyboard.press("Escape");
    await page.keyboard.type("gt");
    await page.waitForURL("**/topics");
    await page.getByRole("button", { name: "Switch to the dark theme" }).click();
    await page.getByRole("button", { name: "中文" }).click();
    await page.reload();
    await page.getByRole("button", { name: "切换到浅色主题" }).waitFor();
    expect(await page.locator("html").getAttribute("lang")).toBe("zh-CN");
    await expectAccessible(page);
  });
});
