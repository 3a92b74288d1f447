import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { replayScenario } from "../../../../test/support/harness/scenarios.ts";
import { RepairScript } from "../testing/repair-script.ts";

const DIRECTORY = join(import.meta.dirname, "testdata");

test.each(readdirSync(DIRECTORY))("%s", (name) => replayScenario(join(DIRECTORY, name), new RepairScript()));
