import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { nodeVersionProblem } from "./node-version.ts";

test("accepts the versions that package.json declares", () => {
  const { engines } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));
  expect(engines.node).toBe("^20.19.4 || >=22.12");
  for (const version of ["20.19.4", "20.19.10", "20.20.0", "22.12.0", "22.100.0", "23.0.0", "27.0.0-nightly20270101"])
    expect([version, nodeVersionProblem(version)]).toEqual([version, undefined]);
  for (const version of ["8.17.0", "18.20.8", "20.9.0", "20.18.5", "20.19.3", "21.0.0", "21.20.0", "22.2.0", "22.11.0"])
    expect(nodeVersionProblem(version)).toContain(`not ${version}`);
});
