import { expect, test } from "vitest";
import { memberBuild } from "../../zookeeper/client/four-letter-word.ts";
import { buildLines, isMixed } from "./builds.ts";

const [NEW, NEWER] = ["1.2.0-1a2b3c4", "1.2.0-5d6e7f8"];
const cluster = (members: (string | null)[], brokers: (string | null)[]) => [
  ...members.map((build, at) => ({ service: "member" as const, name: String(at + 1), build })),
  ...brokers.map((build, at) => ({ service: "broker" as const, name: String(at + 1), build })),
];

test.each([
  ["one build", false, [NEW, NEW], [NEW, NEW]],
  ["our brokers on Apache's ensemble", false, [null, null], [NEW, NEW]],
  ["two commits of one version", true, [NEW, NEW], [NEW, NEWER]],
  ["a broker that reports no build among others", true, [NEW, NEW], [NEW, null]],
  ["a member of Apache's among ours", true, [NEW, null], [NEW, NEW]],
  ["upgraded brokers on members of another build", true, [NEW, NEW], [NEWER, NEWER]],
])("%s: mixed is %s", (_name, expected, members, brokers) => {
  expect(isMixed(cluster(members, brokers))).toBe(expected);
});

test("lists the services of each build", () => {
  expect(buildLines(cluster([NEW, NEW, NEWER], [NEW, null]))).toEqual([
    `${NEW} on members 1, 2 and broker 1`,
    `${NEWER} on member 3`,
    "Apache's on broker 2",
  ]);
});

test.each([
  [`3.5.9-odradek-${NEW}`, NEW],
  ["3.5.9-odradek-\u001B[2J", undefined],
  ["3.5.9-83df9301aa5c2a5d284a9940177808c01bc35cef", undefined],
])("reads the build of a member of version %j", (version, build) => {
  expect(memberBuild(`Zookeeper version: ${version}, built on 11/22/2026 00:00 GMT\nMode: leader\n`)).toBe(build);
});
