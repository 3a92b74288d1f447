import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { RepairScript } from "../testing/repair-script.ts";

const DIRECTORY = join(import.meta.dirname, "testdata");

/** A block has comments, commands, a line `----` and the expected output. `vitest --update` rewrites the output. */
test.each(readdirSync(DIRECTORY))("%s", async (name) => {
  const path = join(DIRECTORY, name);
  const script = new RepairScript();
  const blocks = readFileSync(path, "utf8").trimEnd().split("\n\n");
  const replayed = blocks.map((block) => {
    const [input] = block.split("\n----");
    const commands = input.split("\n").filter((line) => !line.startsWith("#"));
    if (commands.length === 0) return input;
    return [input, "----", ...commands.flatMap((command) => script.run(command))].join("\n");
  });
  await expect(`${replayed.join("\n\n")}\n`).toMatchFileSnapshot(path);
});
