import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";

test("Tab completes commands, flags, choices and files in bash", async () => {
  const completed = {
    "top\tcr\t--if\t": "topics create --if-not-exists",
    "produce t --bootstrap a:1 --compression=g\t": "produce t --bootstrap a:1 --compression=gzip",
    "consume t --isolation=\tc\t": "consume t --isolation=read_committed",
    "doctor --server-config config/server.p\t": "doctor --server-config config/server.properties",
  };
  // Ctrl-A goes to the start of the line, so that it is printed instead of run.
  const typed = Object.keys(completed).map((keys) => `bin/odradek ${keys}\u0001echo \n`);
  const { stdout } = await run("bash", ["--norc", "-i"], {
    input: `eval "$(bin/odradek completion bash)"\n${typed.join("")}`,
    cwd: packageRoot,
    env: { HISTFILE: "", INPUTRC: "/dev/null" },
  });
  expect(stdout.trimEnd().split("\n")).toEqual(Object.values(completed).map((line) => `bin/odradek ${line}`));
});
