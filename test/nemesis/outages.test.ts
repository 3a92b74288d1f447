import { expect, onTestFinished, test } from "vitest";
import { IS_FULL, shortOrFull } from "../support/harness/iterations.ts";
import { measureTogether } from "../../bench/outages/measure.ts";
import { groupsOf, ROWS } from "../../bench/outages/rows.ts";
import { FAULTS } from "../support/outages/faults.ts";
import { ThreeServers } from "../support/outages/three-servers.ts";
import { Writers } from "../support/outages/writers.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

const unavailable = await ThreeServers.unavailableReason();
if (unavailable !== undefined) reportSkipped(`the failures of one server: ${unavailable}`);

const NAMES = ["cut-leader", ...shortOrFull([], ["frozen-controller", "power-controller", "cut-controller"])];

test.runIf(unavailable === undefined).each(NAMES)(
  "writes resume while the fault %s lasts, and no acknowledged record is lost",
  { timeout: 240_000 },
  async (name) => {
    const servers = await ThreeServers.start("odradek");
    onTestFinished(() => servers.remove());
    const writers = new Writers(servers);
    const isWritable = async () => (await writers.probe()).doneMs !== undefined;
    await eventually("every partition takes a write", isWritable);

    await FAULTS[name].inject(servers, await servers.roles());
    await eventually("the fault stops a write", async () => !(await isWritable()));
    await eventually("every partition takes a write during the fault", isWritable);

    await servers.heal();
    servers.startAll();
    await servers.inSync();
    await eventually("every partition takes a write after the fault", isWritable);
    expect(await writers.readBack()).toMatchObject({ missing: 0 });
  },
);

/** A cluster for each fault at once would saturate two cores. */
const CLUSTERS_AT_ONCE = 4;
const faulty = ROWS.filter(({ inject }) => inject !== undefined);
const groups = groupsOf(faulty, CLUSTERS_AT_ONCE).map((rows) => [rows.map(({ id }) => id).join(", "), rows] as const);

test.runIf(unavailable === undefined && IS_FULL).for(groups)(
  "the guide's cluster serves running applications through the faults %s, and keeps every acknowledged record",
  async ([, rows], { signal }) => {
    const rounds = await measureTogether("guide", rows, { seconds: 45, logs: undefined, signal });
    const resumed = { write: { isUnfinished: false }, read: { isUnfinished: false } };
    for (const row of rows)
      expect.soft(rounds.get(row), `${row.id}: ${JSON.stringify(rounds.get(row))}`).toMatchObject({
        missing: 0,
        seconds: expect.any(Number),
        // A row that prepares its own data runs no applications.
        waits: row.prepare === undefined ? { "java-recommended": resumed, "librdkafka-recommended": resumed } : {},
      });
  },
);
