import { Agent, get } from "node:http";
import { join } from "node:path";
import process from "node:process";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { eventually, run, type ServerProcess } from "../../test/support/harness/processes.ts";
import { milliseconds, type Case } from "../case.ts";
import { startChild } from "../drivers/run.ts";
import { createPartitionsEverywhere } from "../topics.ts";

const [SCHEMAS, LOOK_UPS, CONNECTIONS] = [10_000, 10_000, 8];

function schemaOf(id: number): string {
  const fields = Array.from({ length: 15 }, (_, at) => ({
    name: `field${at}`,
    type: ["null", "string"],
    default: null,
  }));
  return JSON.stringify({ type: "record", name: `Event${id}`, fields });
}

function recordLine(id: number): string {
  const at = { subject: `topic${id}-value`, version: 1 };
  const [key, value] = [
    { keytype: "SCHEMA", ...at, magic: 1 },
    { ...at, id, schema: schemaOf(id), deleted: false },
  ];
  return `${JSON.stringify(key)}\t${JSON.stringify(value)}\n`;
}

const BARE_SERVER = `const server = http.createServer((_, response) => response.end(process.argv[1]));
server.listen(0, "127.0.0.1", () => console.log("http://127.0.0.1:" + server.address().port));`;

function urlOf(server: ServerProcess): Promise<string> {
  return eventually("the server's URL", () => /http:\S+(?=\n)/.exec(server.output)?.[0]);
}

async function microsecondsEach(url: string): Promise<number> {
  const agent = new Agent({ keepAlive: true });
  const lookUp = (id: number): Promise<void> =>
    new Promise((done, fail) => {
      get(`${url}/schemas/ids/${id}`, { agent }, (response) => {
        response.resume().on("end", () => (response.statusCode === 200 ? done() : fail(new Error(`no schema ${id}`))));
      }).on("error", fail);
    });
  const began = performance.now();
  let sent = 0;
  const connection = async (): Promise<void> => {
    while (sent < LOOK_UPS) await lookUp((sent++ % SCHEMAS) + 1);
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
  agent.destroy();
  return ((performance.now() - began) * 1000) / LOOK_UPS;
}

/** The second pass counts, because V8 compiles in the first. */
async function warmMicrosecondsEach(server: ServerProcess): Promise<number> {
  const url = await urlOf(server);
  await microsecondsEach(url);
  return microsecondsEach(url);
}

export const registryCase: Case = {
  id: "registry",
  title: "Schema registry with 10,000 schemas",
  topology: "one",
  peers: [],
  figures: [
    milliseconds("startMs", "start", 2000),
    {
      key: "lookUp",
      title: "look-up by id",
      unit: "µs",
      better: "less",
      goal: 2,
      against: { key: "bare", title: "a bare response" },
    },
  ],
  prepare: async (cluster) => {
    await createPartitionsEverywhere(cluster, "_schemas", 1, { configs: new Map([["cleanup.policy", "compact"]]) });
    const input = Array.from({ length: SCHEMAS }, (_, at) => recordLine(at + 1)).join("");
    const args = ["--topic", "_schemas", "--property", "parse.key=true", "--bootstrap-server", cluster.bootstrap];
    const { code, stderr } = await run(join(packageRoot, "bin/kafka-console-producer.sh"), args, { input });
    if (code !== 0) throw new Error(stderr);
  },
  run: async ({ bootstrap }) => {
    const bare = startChild(process.execPath, ["-e", BARE_SERVER, JSON.stringify({ schema: schemaOf(SCHEMAS) })]);
    await urlOf(bare);
    const began = performance.now();
    const registry = startChild(join(packageRoot, "bin/odradek"), [
      "registry",
      "--bootstrap",
      bootstrap,
      "--port",
      "0",
    ]);
    try {
      await urlOf(registry);
      const startMs = performance.now() - began;
      return { startMs, lookUp: await warmMicrosecondsEach(registry), bare: await warmMicrosecondsEach(bare) };
    } finally {
      await Promise.all([registry.stop(), bare.stop()]);
    }
  },
};
