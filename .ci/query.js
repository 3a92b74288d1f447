// Prints test/suites.js for the shell scripts and the workflows.
//   FIELD [NAME...]    the values of that field in those stages, or in all, one a line
//   --list             each stage with what it tests and needs
//   --json [NAME...]   the stages as a workflow's matrix
import process from "node:process";
import { SUITES } from "../test/suites.js";

const [what, ...names] = process.argv.slice(2);
const stages = SUITES.filter(({ name, minutes }) => minutes && (names.length === 0 || names.includes(name)));

function lines() {
  if (what === "--json")
    return [JSON.stringify(stages.map(({ name, minutes, root, conda }) => ({ name, minutes, root, conda: !!conda })))];
  if (what === "--list")
    return stages.map(({ name, about, root, conda }) => {
      const needs = [root && "root or sudo", conda && "micromamba"].filter(Boolean);
      return `${name.padEnd(12)}${about}${needs.map((need) => `; needs ${need}`).join("")}`;
    });
  return new Set(stages.flatMap((stage) => stage[what] ?? []));
}

for (const line of lines()) console.log(String(line));
