import process from "node:process";
import { parseArgs } from "node:util";
import { runAlone } from "./alone.ts";
import { kitCases } from "./cases/kit.ts";
import { upCases } from "./cases/up.ts";

/** Measures `startCluster()` and `odradek up` against their limits. `--kit-only 1` measures only the first. */

const { values } = parseArgs({
  options: {
    rounds: { type: "string" },
    "idle-seconds": { type: "string", default: "20" },
    "kit-only": { type: "string", default: "0" },
  },
});

const cases = [...kitCases, ...(values["kit-only"] === "0" ? upCases(Number(values["idle-seconds"])) : [])];
process.exit(
  await runAlone(
    cases.map((each) => (each.once === true ? each : { ...each, rounds: Number(values.rounds ?? each.rounds) })),
  ),
);
