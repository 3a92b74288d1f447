// @tier release
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

test("files that are wrong throughout are refused within a heap of 256 MiB", () => {
  const script = `
    import { z } from "zod";
    import { YamlSource } from ${JSON.stringify(import.meta.resolve("./yaml-source.ts"))};
    for (const [item, count] of [["a,", 2 ** 22], [",", 129_000], ["a,", 129_000]])
      try {
        new YamlSource("[" + item.repeat(count) + "]", "k").read(z.array(z.object({})));
      } catch ({ problems }) {
        console.log(problems.length);
      }`;
  const flags = ["--max-old-space-size=256", "--input-type=module", "-e", script];
  expect(execFileSync(process.execPath, flags, { encoding: "utf8" })).toBe("1\n1\n101\n");
}, 60_000);
