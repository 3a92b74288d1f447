import { expect, test } from "vitest";
import { RELEASE, specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { ScriptedCluster, topicLedBy } from "../../../../test/support/simulated/scripted-cluster.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { listGroups } from "../../../kafka/protocol/messages/list-groups.ts";
import { BUILD } from "../../../lib/build.ts";
import type { Release, SiteFacts } from "../survey/facts.ts";
import { checkGroupTypes } from "./groups.ts";

const spec = specOf("1=kafka1 2=kafka2");
const APACHE: Release = { ...RELEASE, engine: "apache", version: "3.9.2", build: undefined };
const EARLIER: Release = { ...RELEASE, version: "0.6.0", build: "0.6.0-0613c27" };
const ACTIVE = expect.stringMatching(/^problem .* these groups use: busy: /);
const EMPTY = expect.stringMatching(/^warning .* have used: idle: /);
const UNLISTED = expect.stringMatching(/^warning .* could not be listed/);

/** Broker 1 has two groups of this type, which it lists after `loadingResponses`. */
async function clusterWith(groupType: string, loadingResponses = 0): Promise<ScriptedCluster> {
  const cluster = await ScriptedCluster.start(2);
  const groups = [
    { groupId: "busy", groupState: "Stable", groupType, protocolType: groupType },
    { groupId: "idle", groupState: "Empty", groupType, protocolType: groupType },
  ];
  cluster.on(1, listGroups, () =>
    loadingResponses-- > 0
      ? { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, groups: [] }
      : { errorCode: 0, groups },
  );
  cluster.on(2, listGroups, () => ({ errorCode: 0, groups: [] }));
  return cluster;
}

async function findings(
  cluster: ScriptedCluster,
  release: Release,
  survey: SiteFacts = surveyOf(spec, { running: spec }),
) {
  const reach = { host: cluster.clientNode.host, spec, access: undefined };
  const found = await cluster.world.settle(checkGroupTypes(reach, survey, release));
  return found.map(({ severity, message }) => `${severity} ${message}`);
}

test.each([
  ["consumer", APACHE, [ACTIVE, EMPTY]],
  ["consumer", EARLIER, []],
  ["share", APACHE, [ACTIVE, EMPTY]],
  ["share", EARLIER, [ACTIVE, EMPTY]],
  ["classic", APACHE, []],
  ["classic", EARLIER, []],
])("names the %s groups that another release would not serve (%#)", async (type, release, expected) => {
  expect(await findings(await clusterWith(type), release)).toEqual(expected);
});

test("asks nothing for a release with share groups, or for the one that is installed", async () => {
  const cluster = await clusterWith("share");
  for (const { version, build } of [
    BUILD,
    { version: "0.7.0", build: "0.7.0-a" },
    { version: "0.10.0", build: "0.10.0-a" },
  ])
    await findings(cluster, { ...RELEASE, version, build });
  const facts = { kafka1: { release: EARLIER }, kafka2: { release: EARLIER } };
  await findings(cluster, EARLIER, surveyOf(spec, { running: spec, facts }));
  expect(cluster.asked).toEqual([]);
});

test("does not take a loading or missing coordinator for one without groups", async () => {
  expect(await findings(await clusterWith("share", 5), EARLIER)).toEqual([ACTIVE, EMPTY]);
  expect(await findings(await clusterWith("share", Infinity), EARLIER)).toEqual([UNLISTED]);
  const leaderless = await clusterWith("classic");
  leaderless.topics = [topicLedBy("__consumer_offsets", [1, -1])];
  expect(await findings(leaderless, EARLIER)).toEqual([UNLISTED]);
});

test("while a broker is down, refuses a swap but only warns of a rollback", async () => {
  const cluster = await clusterWith("share");
  cluster.node(2).kill();
  const outage = {
    ...surveyOf(spec, { running: spec }),
    cluster: surveyOf(spec, { running: spec, dead: ["kafka2"] }).cluster,
  };
  expect(await findings(cluster, APACHE, outage)).toContainEqual(ACTIVE);
  expect(await findings(cluster, EARLIER, outage)).toEqual([
    expect.stringMatching(/^warning .*: busy: /),
    EMPTY,
    UNLISTED,
  ]);
});
