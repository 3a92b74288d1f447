import { Agent, get } from "node:http";
import process from "node:process";
import { must } from "../src/lib/assert.ts";
import { freePlace, ODRADEK, odradek, up } from "../test/support/clusters/local-cluster.ts";
import { eventually, run, ServerProcess } from "../test/support/harness/processes.ts";
import { runAlone } from "./alone.ts";
import type { Case } from "./case.ts";

/** Measures the start of a registry with 10,000 schemas, and a look-up by id beside a bare HTTP server's response. */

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

const servers: ServerProcess[] = [];

async function serve(command: string, args: readonly string[]): Promise<string> {
  const server = new ServerProcess(command, args);
  servers.push(server);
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

const place = await freePlace();
const { process: cluster, ready } = await up({ ...place, flags: [...place.flags, "--nodes", "1", "--no-console"] });
process.on("exit", () => [cluster, ...servers].forEach(({ child }) => child.kill()));
const startRegistry = (): Promise<string> => serve(ODRADEK, ["registry", "--dir", place.directory, "--port", "0"]);
const urls: string[] = [];
const cases: Case[] = [
  {
    id: "registry-start",
    title: "Start of odradek registry with 10,000 schemas",
    topology: "none",
    rounds: 5,
    figures: [{ key: "ms", title: "", unit: "ms", better: "less", limit: 2000 }],
    run: async () => {
      const began = performance.now();
      await startRegistry();
      const ms = performance.now() - began;
      await servers.pop()?.stop();
      return { ms };
    },
  },
  {
    id: "registry-look-up",
    title: "Look-up by id",
    topology: "none",
    rounds: 3,
    warmups: 1,
    figures: [
      { key: "own", title: "", unit: "µs", better: "less" },
      { key: "ratio", title: "relative to a bare response", unit: "×", better: "less", limit: 2 },
    ],
    prepare: async () => {
      const body = JSON.stringify({ schema: schemaOf(SCHEMAS) });
      urls.push(await startRegistry(), await serve(process.execPath, ["-e", BARE_SERVER, body]));
    },
    run: async () => {
      const own = await microsecondsEach(must(urls[0], "the registry"));
      return { own, ratio: own / (await microsecondsEach(must(urls[1], "the bare server"))) };
    },
  },
];
try {
  await odradek([
    ..."topics create _schemas --partitions 1 --config cleanup.policy=compact --dir".split(" "),
    place.directory,
  ]);
  const input = Array.from({ length: SCHEMAS }, (_, at) => recordLine(at + 1)).join("");
  const args = ["--topic", "_schemas", "--property", "parse.key=true", "--bootstrap-server", ready.kafka.join()];
  const { code, stderr } = await run(ODRADEK.replace(/odradek$/, "kafka-console-producer.sh"), args, { input });
  if (code !== 0) throw new Error(stderr);
  process.exitCode = await runAlone(cases);
} finally {
  for (const server of [...servers, cluster]) await server.stop();
  place.remove();
}
