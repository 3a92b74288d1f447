import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { fourLetterWord, normalizeResponse } from "../support/apache/apache-zookeeper.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { hasKazoo } from "../support/zookeeper/kazoo.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

/** Takes an ensemble of ours and one of Apache's through the loss of the quorum, and compares what clients see. */

const classPath = await mavenClassPath("zookeeper-3.5.9-admin", [
  "org.apache.zookeeper:zookeeper:3.5.9",
  "org.eclipse.jetty:jetty-servlet:9.4.35.v20201120",
  "com.fasterxml.jackson.core:jackson-databind:2.10.5.1",
]);

/** Every name of every command. The ones that change something come last. */
const REQUESTS = (
  "configuration conf config connections cons dirs dump environment env envi get_trace_mask gtmk is_read_only isro " +
  "monitor mntr ruok server_stats srvr stats stat watch_summary wchs watches wchc watches_by_path wchp nothing " +
  "set_trace_mask stmk?traceMask=x stmk?traceMask=9223372036854775808 stmk?traceMask=9223372036854775807 " +
  "stmk?traceMask=306 connection_stat_reset crst stat_reset srst"
).split(" ");
/** Values that do not depend on the machine or on timing. */
const EXACT = new RegExp(
  String.raw`^(command|error|read_only|tracemask|server_state|tick_time|\w+_cnxns|\w*session_timeout|` +
    "server_id|(synced_)?followers|z?node_count|watch_count|ephemerals_count|" +
    String.raw`num_(paths|total_watches|connections)|provider_null|os\.(name|arch|version)|user\.name)$`,
);

const directory = temporaryDirectory();
const processes: ServerProcess[] = [];

function launch(...args: ConstructorParameters<typeof ServerProcess>): ServerProcess {
  const started = new ServerProcess(...args);
  processes.push(started);
  return started;
}

/** Member 2 leads and is observed, member 1 comes and goes, and member 3 never starts. */
async function planMembers(kind: "odradek" | "apache") {
  let servers = "";
  for (const id of [1, 2, 3]) servers += `server.${id}=127.0.0.1:${await freePort()}:${await freePort()}\n`;
  const plan = async (id: number) => {
    const [dataDir, port, adminPort] = [join(directory.path, `${kind}-${id}`), await freePort(), await freePort()];
    mkdirSync(dataDir);
    writeFileSync(join(dataDir, "myid"), `${id}\n`);
    const config = join(dataDir, "zoo.cfg");
    writeFileSync(
      config,
      `dataDir=${dataDir}\nclientPort=${port}\ntickTime=1000\ninitLimit=20\nsyncLimit=10\n4lw.commands.whitelist=*\n` +
        `admin.serverAddress=127.0.0.1\nadmin.serverPort=${adminPort}\nadmin.commandURL=/zk/commands\n${servers}`,
    );
    const option = "-Dreadonlymode.enabled=true";
    const main = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
    const start = (): ServerProcess =>
      kind === "apache"
        ? launch(JAVA, [...jvm(classPath ?? "", main, ["-Xmx128m", option]), config])
        : launch(resolve(import.meta.dirname, "../../bin/zookeeper-server-start.sh"), [config], {
            env: { KAFKA_OPTS: option },
          });
    return { port, start, url: `http://127.0.0.1:${adminPort}/zk/commands` };
  };
  return { other: await plan(1), observed: await plan(2) };
}

/** Replaces what differs between two runs by its type. */
function shape(value: unknown, key = ""): unknown {
  // Apache has null until the connection's first response.
  if (key === "last_operation") return typeof (value ?? "");
  if (Array.isArray(value)) return [...new Set(value.map((item) => JSON.stringify(shape(item))))];
  if (value === null || typeof value !== "object")
    return EXACT.test(key) || /^\/\w+$/.test(String(value)) ? value : typeof value;
  const kept = Object.entries(value).filter(
    // Apache also lists the buckets that have become empty.
    ([name, item]) => !/^(java|node)\./.test(name) && !(/^\d+$/.test(name) && String(item) === ""),
  );
  return Object.fromEntries(kept.map(([name, item]) => [name.replace(/^\d+$/, "<number>"), shape(item, name)]));
}

async function responses(url: string): Promise<Record<string, { status: number; type: string; text: string }>> {
  const found: Awaited<ReturnType<typeof responses>> = {};
  for (const request of REQUESTS) {
    const response = await fetch(`${url}/${request}`);
    const type = response.headers.get("content-type")?.split(";")[0] ?? "";
    found[request] = { status: response.status, type, text: await response.text() };
  }
  return found;
}

function shapes(found: Awaited<ReturnType<typeof responses>>): unknown {
  return Object.fromEntries(
    Object.entries(found).map(([request, { text, ...rest }]) => [request, { ...rest, body: shape(JSON.parse(text)) }]),
  );
}

async function observe(kind: "odradek" | "apache") {
  const { other, observed } = await planMembers(kind);
  const { port, url } = observed;
  observed.start();
  const leaving = other.start();
  await eventually(`${kind} leads`, async () => (await fourLetterWord(port, "srvr")).includes("Mode: leader"));
  const kazoo = launch("/usr/bin/python3", [
    resolve(import.meta.dirname, "../support/zookeeper/kazoo-read-only.py"),
    `127.0.0.1:${port}`,
  ]);
  const stage = (name: string): Promise<Record<string, unknown>> =>
    eventually(`kazoo on ${kind} reaches the stage "${name}"`, () => {
      const line = kazoo.output.split("\n").find((each) => each.startsWith(`{"stage": "${name}"`));
      if (line === undefined && !kazoo.running) throw new Error(kazoo.output);
      return line !== undefined && (JSON.parse(line) as Record<string, unknown>);
    });
  const { session } = await stage("quorum");
  const leading = await responses(url);
  const index = [await (await fetch(url)).text(), await (await fetch(`${url}/`)).text()];
  const refusals = [(await fetch(`${url}x`)).status, (await fetch(`${url}/srst`, { method: "POST" })).status];

  await leaving.stop("SIGKILL");
  const electing = await eventually(`${kind} stops serving`, async () => {
    const body = (await (await fetch(`${url}/mntr`)).json()) as Record<string, unknown>;
    return body["error"] !== null && body;
  });
  const readOnlyClients = await stage("read-only");
  const words: Record<string, string[]> = {};
  for (const word of ["isro", "srvr", "mntr", "conf"])
    // After some seconds, ours also says why it has no quorum.
    words[word] = normalizeResponse(await fourLetterWord(port, word)).filter((line) => !line.startsWith("Problem: "));
  const readOnly = await responses(url);

  other.start();
  const afterwards = await stage("quorum again");
  return { session, leading, index, refusals, electing, readOnlyClients, words, readOnly, afterwards };
}

describe.runIf(classPath !== undefined && hasKazoo)("beside Apache ZooKeeper 3.5.9", () => {
  let ours: Awaited<ReturnType<typeof observe>>;
  let apache: typeof ours;

  beforeAll(async () => {
    [ours, apache] = await Promise.all([observe("odradek"), observe("apache")]);
  }, 150_000);

  afterAll(async () => {
    await Promise.all(processes.map((each) => each.stop("SIGKILL")));
    directory.remove();
  });

  test("kazoo reads from a member without a quorum, and its writes are refused", () => {
    expect(ours.readOnlyClients).toEqual(apache.readOnlyClients);
    expect(ours.readOnlyClients).toMatchObject({
      state: "CONNECTED_RO",
      value: "first",
      set: "NotReadOnlyCallError",
      ordinaryClient: "KazooTimeoutError",
    });
  });

  test("the read-only session ends when the quorum returns, and the earlier one goes on", () => {
    expect(ours.afterwards).toEqual({
      stage: "quorum again",
      keptSession: true,
      keptReadOnlySession: false,
      set: "ok",
      children: ["ephemeral", "value", "zookeeper"],
    });
    expect(apache.afterwards).toMatchObject({ keptSession: true, set: "ok" });
  });

  test("four-letter words report read-only mode", () => {
    expect(ours.words).toEqual(apache.words);
    expect(ours.words["isro"]).toEqual(["ro"]);
  });

  test.each(["leading", "readOnly"] as const)("the AdminServer's commands have the same keys when %s", (mode) => {
    expect(shapes(ours[mode])).toEqual(shapes(apache[mode]));
  });

  test("the AdminServer has the same index, errors and layout", () => {
    for (const part of ["index", "refusals", "electing"] as const) expect(ours[part]).toEqual(apache[part]);
    for (const request of ["ruok", "wchs", "stmk?traceMask=9223372036854775807"])
      expect(ours.leading[request]).toEqual(apache.leading[request]);
  });

  test("session ids keep all their digits", () => {
    for (const { session, leading } of [ours, apache])
      for (const request of ["cons", "dump", "wchc", "wchp"]) expect(leading[request]?.text).toContain(session);
  });
});
