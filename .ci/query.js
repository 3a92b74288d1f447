// Prints test/suites.js for the shell scripts and the workflows.
//   FIELD [NAME...]    the values of that field in those stages, or in all, one a line
//   TIER [NAME...]     their commands for that tier
//   --list             each stage with what it tests and needs
//   --jobs OCCASION    a workflow's matrix for a change, a release or the night
import process from "node:process";
import { SUITES, TIERS } from "../test/suites.js";

const [what, ...names] = process.argv.slice(2);
const stages = SUITES.filter(({ name, minutes }) => minutes && (names.length === 0 || names.includes(name)));

function jobsFor(occasion) {
  const all = SUITES.filter(({ minutes }) => minutes).map(({ name, minutes, root, setup = [] }) => {
    const docker = setup.includes("unpack_docker");
    return { name, command: `.ci/full ${name}`, minutes, root, docker };
  });
  // The limits leave an hour for downloads.
  const needsAll = { root: true, docker: true };
  if (occasion === "change") return all.filter(({ name }) => name === "run");
  if (occasion === "release") return [{ name: "release", command: ".ci/release", minutes: 180, ...needsAll }];
  return [...all, { name: "soak", command: ".ci/soak 120", minutes: 180, ...needsAll }];
}

function lines() {
  if (what === "--jobs") return [JSON.stringify(jobsFor(names[0]))];
  if (what === "--list")
    return stages.map(({ name, about, root, conda }) => {
      const needs = [root && "root or sudo", conda && "micromamba"].filter(Boolean);
      return `${name.padEnd(12)}${about}${needs.map((need) => `; needs ${need}`).join("")}`;
    });
  if (Object.hasOwn(TIERS, what)) return stages.flatMap(({ commands }) => commands?.[what] ?? []);
  return new Set(stages.flatMap((stage) => stage[what] ?? []));
}

for (const line of lines()) console.log(String(line));
