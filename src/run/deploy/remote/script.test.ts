import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { bash } from "./script.ts";
import { sshArguments } from "./ssh.ts";

test("every value reaches bash as the word that it was", () => {
  const words = [
    "plain",
    "",
    "two words",
    "it's",
    '"$(echo no)" `echo no` $HOME',
    "a\nb\\n",
    "*",
    "~",
    "{a,b}",
    "; #",
    "é",
  ];
  const script = bash`printf '%s\0' ${words} ${bash`${"x y"}`} ${7}`;
  const output = execFileSync("bash", ["-s"], { input: script.toString(), encoding: "utf8" });
  expect(output.split("\0")).toEqual([...words, "x y", "7", ""]);
});

test("ssh gets the user's options before the defaults, and keeps its host key checks", () => {
  const args = sshArguments({ user: "me", key: "/a key", port: 2222, options: ["BatchMode=no"] }, "/socket");
  expect(args.indexOf("BatchMode=no")).toBeLessThan(args.indexOf("BatchMode=yes"));
  expect(args.slice(-8)).toEqual(["-l", "me", "-i", "/a key", "-p", "2222", "-S", "/socket"]);
  expect(args.join()).not.toMatch(/HostKey|KnownHosts/i);
});
