import { expect, test } from "vitest";
import { serverFacts, specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { replacedLines } from "../../../admin/doctor/check-replaced.ts";
import { replacementsOf } from "../identity/replacements.ts";
import { checkChanges } from "./changes.ts";
import { checkReplacedServers } from "./replaced.ts";
import { checkRestart } from "./restart.ts";

const [BEFORE, NOW] = [specOf("1=a 2=b 3=old"), specOf("1=a 2=b 3=new")];
const earlierRosters = [
  { replacedAt: "2026-01-01T00:00:00Z", roster: serverFacts(BEFORE, "a", BEFORE.nodes[0]).roster },
];

/** Broker 3 is registered at `holder`. */
function surveyed({ holder = "old", serving = ["a", "b"], ofNew = {}, spec = NOW } = {}) {
  const survey = surveyOf(spec, { running: NOW, facts: { a: { earlierRosters }, new: ofNew } });
  const brokers = ["a", "b", holder].map((address, index) => ({ id: index + 1, address }));
  const view = { ...survey.cluster.brokers.get("a"), brokers };
  return { ...survey, cluster: { ...survey.cluster, brokers: new Map(serving.map((address) => [address, view])) } };
}

test("deploy and restart stop for a replaced server that has its id again, and say how to retire it", () => {
  const finding = expect.objectContaining({
    severity: "problem",
    code: "replaced-server-runs",
    message: expect.stringContaining("old was replaced by new, but runs as broker 3 again"),
    commands: ["systemctl disable --now kafka zookeeper"],
  });
  expect(checkChanges(NOW, surveyed())).toContainEqual(finding);
  expect(checkRestart(NOW, surveyed(), [1])).toContainEqual(finding);
});

test.each([
  ["the new server has the id", { holder: "new" }],
  ["the new server advertises the old address, which is forwarded to it", { serving: ["a", "b", "new"] }],
  ["the old address is another of the new server's", { ofNew: { ownAddresses: ["new", "old"] } }],
  ["the cluster file lists the old server again", { spec: BEFORE }],
  ["the cluster file is about to replace the node", { spec: specOf("1=a 2=b 3=next") }],
])("nothing is reported if %s", (_, situation) => {
  expect(checkReplacedServers(surveyed(situation))).toEqual([]);
});

test("status names it while it is up", () => {
  const at = (host, error?) => ({ address: { host, port: 9092 }, error });
  const lines = (error?) =>
    replacedLines(
      { brokers: [{ id: 3, registered: true, advertised: at("old", error) }], bootstrap: [at("new", "ECONNREFUSED")] },
      replacementsOf(surveyed().servers),
    );
  expect(lines()).toEqual([expect.stringMatching(/runs as broker 3 again.*As root on old: systemctl disable/)]);
  expect(lines("ETIMEDOUT")).toEqual([]);
});

test("deploy warns of two members with one id", () => {
  const survey = surveyed({ holder: "new" });
  const problem = { kind: "duplicate-member", reason: "two servers connect to it as member 3, from new and old" };
  const members = new Map([["b", { kind: "serving", mode: "leader", problem }]]);
  expect(checkReplacedServers({ ...survey, cluster: { ...survey.cluster, members } })).toMatchObject([
    { severity: "warning", code: "duplicate-member", message: expect.stringContaining("from new and old") },
  ]);
});
