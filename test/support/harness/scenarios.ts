import { readFileSync } from "node:fs";
import { expect } from "vitest";

/** A block has comments, commands, a line `----` and the expected output. `vitest --update` rewrites the output. */
export async function replayScenario(path: string, script: { run(command: string): string[] }): Promise<void> {
  const blocks = readFileSync(path, "utf8").trimEnd().split("\n\n");
  const replayed = blocks.map((block) => {
    const [input] = block.split("\n----");
    const commands = input.split("\n").filter((line) => !line.startsWith("#"));
    if (commands.length === 0) return input;
    return [input, "----", ...commands.flatMap((command) => script.run(command))].join("\n");
  });
  await expect(`${replayed.join("\n\n")}\n`).toMatchFileSnapshot(path);
}
