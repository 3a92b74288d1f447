import { expect, test } from "vitest";
import { withLogsFile } from "./aliases.ts";

test.each([
  ["logs -f", "logs -f"],
  ["logs -f 2 --dir a/b", "logs -f 2 --dir a/b"],
  ["logs -f --dir=a/b", "logs -f --dir=a/b"],
  ["logs -f cluster.yaml 2 -f", "logs --file cluster.yaml 2 -f"],
  ["logs -f ./production", "logs --file ./production"],
  ["status -f cluster.yaml", "status -f cluster.yaml"],
])("%s is read as %s", (given, read) => {
  expect(withLogsFile(["node", "odradek", ...given.split(" ")]).slice(2)).toEqual(read.split(" "));
});
