import { spawnSync } from "node:child_process";
import { resolve } from "node:path";
import { expect, test } from "vitest";

const BIN = resolve(import.meta.dirname, "../../bin");

test.each([
  "odradek topics list --ssl.key.password=hunter2",
  "odradek produce t --bootstrap user:hunter2@a:b",
  "odradek topics create t --bootstrap :1 --config ssl.key.password=hunter2=x",
  "kafka-server-start.sh server.properties --override ssl.key.password= hunter2",
])("the usage error of %s does not show the secret", (line) => {
  const [program = "", ...args] = line.split(" ");
  const { stdout, stderr } = spawnSync(`${BIN}/${program}`, args, { encoding: "utf8" });
  expect(stderr).toContain("[hidden]");
  expect(stdout + stderr).not.toContain("hunter2");
});
