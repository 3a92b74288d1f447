import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { transformSync } from "esbuild";
import { expect, test } from "vitest";
import { MOVE_WARNINGS } from "../../sim/kafka/check-planned-moves.ts";
import { AMBUSHES } from "../../sim/kafka/faults.ts";
import { GROUP_MESSAGES } from "../../sim/kafka/group-coverage.ts";
import { GROUP_AMBUSHES } from "../../sim/kafka/groups-work.ts";
import { DAMAGE_REPORTS, COVERAGE_POINTS } from "../../sim/kafka/log-coverage.ts";
import { MOVE_AMBUSHES } from "../../sim/kafka/moves-work.ts";
import { TRANSACTION_AMBUSHES } from "../../sim/kafka/transactions-work.ts";
import { applyMutation, editsOf, MUTATIONS } from "../../sim/mutations.ts";
import { QUEUE_AMBUSHES } from "../../sim/queues.ts";
import { packageRoot } from "../support/harness/package-root.ts";

/** The simulation matches source text and log messages. A pattern that no longer matches would weaken it silently. */

/** Variables, functions and private members; not public properties. */
const NAME = /#\w+|(?<![.\w])[A-Za-z_]\w*/g;

const read = (...path: string[]) => readFileSync(join(packageRoot, ...path), "utf8");

function sources(directory: string, wanted: (name: string) => boolean = () => true): string {
  return readdirSync(join(packageRoot, directory), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && wanted(name))
    .map((name) => read(directory, name))
    .join("\n");
}

test.each(MUTATIONS.flatMap(editsOf))("the mutation $name applies", (mutation) => {
  const source = read("src", mutation.file);
  const mutated = applyMutation(source, mutation);
  // The replacement is not type-checked, so look for the names that it uses.
  const known = new Set([...(source.match(/#?\w+/g) ?? []), "false", "true", "undefined", "return"]);
  expect(mutation.replace.match(NAME)?.filter((name) => !known.has(name)) ?? []).toEqual([]);
  expect(() => transformSync(mutated, { loader: "ts" })).not.toThrow();
});

test("brokers log every message that the simulation looks for", () => {
  const compared = Array.from(
    sources("sim").matchAll(/(?:\.logLines\(\s*|\bmessage [!=]== )"([^"]+)"/g),
    ([, text]) => text,
  );
  expect(compared).not.toEqual([]);
  const broker = ["src/kafka", "src/zookeeper/client"]
    .map((directory) => sources(directory, (name) => !/\.test\.|testing/.test(name)))
    .join("\n");
  const messages = [
    ...COVERAGE_POINTS,
    ...DAMAGE_REPORTS,
    ...GROUP_MESSAGES,
    ...AMBUSHES,
    ...GROUP_AMBUSHES,
    ...TRANSACTION_AMBUSHES,
    ...MOVE_AMBUSHES,
    ...MOVE_WARNINGS,
    ...QUEUE_AMBUSHES,
    ...compared,
  ];
  expect(messages.filter((message) => !broker.includes(`"${message}"`))).toEqual([]);
});
