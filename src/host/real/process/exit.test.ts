// @isolated
import { spawnSync } from "node:child_process";
import process from "node:process";
import { expect, test } from "vitest";

// exit.ts relies on two things that Node does not document. If either changed, an exit would silently wait for DNS again.

function runNode(script: string): { status: number | null; stdout: string; stderr: string } {
  const prelude = `const say = (text) => require("node:fs").writeSync(1, text + ";");`;
  const { status, stdout, stderr } = spawnSync(process.execPath, ["-e", prelude + script], { encoding: "utf8" });
  return { status, stdout, stderr };
}

test.each([
  ["process.exit(3)", 3],
  ["process.exitCode = 4; process.exit()", 4],
  ["process.exit()", 0],
])("reallyExit: %s calls it with the exit code, after the exit listeners", (exit, status) => {
  const script = `
    const reallyExit = process.reallyExit.bind(process);
    process.reallyExit = (code) => {
      say("reallyExit " + JSON.stringify(code));
      reallyExit(code);
      say("still running");
    };
    process.on("exit", () => say("listener"));
    ${exit}`;
  expect(runNode(script)).toEqual({ status, stdout: `listener;reallyExit ${status};`, stderr: "" });
});

test("GetAddrInfoReqWrap: a look-up in progress is listed under this name during the exit", () => {
  const script = `
    const report = () => say(process.getActiveResourcesInfo().includes("GetAddrInfoReqWrap"));
    report();
    require("node:dns").lookup("localhost", () => {});
    process.on("exit", report);
    process.exit()`;
  expect(runNode(script).stdout).toBe("false;true;");
});
