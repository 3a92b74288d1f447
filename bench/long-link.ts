import process from "node:process";
import { parseArgs } from "node:util";
import { must } from "../src/lib/assert.ts";
import { shippedNode } from "../test/support/harness/shipped-node.ts";
import type { Engine, Server } from "../test/support/outages/engines.ts";
import { ThreeServers, TOPIC } from "../test/support/outages/three-servers.ts";
import { ROUNDS } from "./case.ts";
import { whatIsMissing } from "./drivers/build.ts";
import { drive } from "./drivers/run.ts";
import { choices } from "./flags.ts";
import { originLine } from "./origin.ts";
import { HEADINGS } from "./outages/tables.ts";
import { markdownTable, spreadText } from "./report.ts";
import { runToExit } from "./run-to-exit.ts";
import { aboutThisRun } from "./saved-run.ts";
import { spread } from "./statistics.ts";

const ROUND_TRIP_MS = 60;
const ROUND_SECONDS = 3;
const BATCHES = [
  { title: "Batches of 64 KiB", bytes: 65_536 },
  { title: "Batches of 1 MB", bytes: 1_000_000 },
];

/** The kernel then grows each buffer with its connection's needs, as it does for Odradek. */
const TUNED_BUFFERS = {
  "socket.send.buffer.bytes": -1,
  "socket.receive.buffer.bytes": -1,
  "replica.socket.receive.buffer.bytes": -1,
};

interface Side {
  readonly title: string;
  readonly engine: Engine;
  readonly settings: Server["settings"];
}

const SIDES: readonly Side[] = [
  { title: HEADINGS.odradek, engine: "odradek", settings: {} },
  ...(["apache", "kraft"] as const).flatMap((engine) => [
    { title: HEADINGS[engine], engine, settings: {} },
    { title: `${HEADINGS[engine]}, tuned`, engine, settings: TUNED_BUFFERS },
  ]),
];

const ENGINES = [...new Set(SIDES.map(({ engine }) => engine))];
const OPTIONS = {
  engines: { type: "string", default: ENGINES.join() },
} as const;

const ending = new AbortController();
let measuring: Promise<string[]> | undefined;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  const engines = choices("engines", values.engines, ENGINES);
  const obstacle = whatIsMissing() ?? (await ThreeServers.unavailableReason());
  if (obstacle !== undefined) throw new Error(`The benchmark cannot run: ${obstacle}`);
  const node = await shippedNode();
  Object.assign(process.env, node.env);
  const origin = await aboutThisRun(node.version);

  const rows: string[][] = [];
  for (const side of SIDES.filter(({ engine }) => engines.includes(engine))) {
    measuring = measure(side);
    const cells = await measuring;
    console.log(`${side.title}: ${cells.join(", ")}`);
    rows.push([side.title, ...cells]);
  }
  const text = `${originLine([origin])}\n\n${markdownTable(["MB/s", ...BATCHES.map(({ title }) => title)], rows)}`;
  console.log(`\n${text}`);
  return 0;
}

/** A cell for each size of batch. */
async function measure({ engine, settings }: Side): Promise<string[]> {
  const servers = await ThreeServers.start(engine, { settings, roundTripMs: ROUND_TRIP_MS, signal: ending.signal });
  try {
    const cells: string[] = [];
    for (const { bytes } of BATCHES) {
      // TCP's windows grow during the first round.
      await megabytesPerSecond(servers, bytes);
      const rates: number[] = [];
      while (rates.length < ROUNDS) rates.push(await megabytesPerSecond(servers, bytes));
      cells.push(spreadText(spread(rates)));
    }
    return cells;
  } finally {
    await servers.remove();
  }
}

async function megabytesPerSecond({ bootstrap, signal }: ThreeServers, batch: number): Promise<number> {
  signal.throwIfAborted();
  const load = { op: "produce", bootstrap, topic: TOPIC, partitions: 1, batch, seconds: ROUND_SECONDS };
  return must((await drive("replay", load))["megabytesPerSecond"], "the driver's rate");
}

await runToExit(main, async () => {
  ending.abort();
  await measuring?.catch(() => undefined);
});
