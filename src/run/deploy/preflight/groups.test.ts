import { expect, test } from "vitest";
import { RELEASE, specOf, surveyOf } from "../../../../test/support/deploy/surveys.ts";
import { ScriptedCluster, topicLedBy } from "../../../../test/support/simulated/scripted-cluster.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { listGroups } from "../../../kafka/protocol/messages/list-groups.ts";
import type { Release, SiteFacts } from "../survey/facts.ts";
import { checkGroupTypes } from "./groups.ts";

const spec = specOf("1=kafka1 2=kafka2");
const APACHE: Release = { ...RELEASE, engine: "apache", version: "3.9.2", build: undefined };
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
  ["consumer", [ACTIVE, EMPTY]],
  ["share", [ACTIVE, EMPTY]],
  ["classic", []],
])("names the %s groups that Apache Kafka would not serve", async (type, expected) => {
  expect(await findings(await clusterWith(type), APACHE)).toEqual(expected);
});

test("asks nothing for another build of Odradek, or if Apache Kafka is installed", async () => {
  const cluster = await clusterWith("share");
  await findings(cluster, { ...RELEASE, build: "1.2.0-other" });
  const facts = { kafka1: { release: APACHE }, kafka2: { release: APACHE } };
  await findings(cluster, APACHE, surveyOf(spec, { running: spec, facts }));
  expect(cluster.asked).toEqual([]);
});

test("does not take a loading or missing coordinator for one without groups", async () => {
  expect(await findings(await clusterWith("share", 5), APACHE)).toEqual([ACTIVE, EMPTY]);
  expect(await findings(await clusterWith("share", Infinity), APACHE)).toEqual([UNLISTED, UNLISTED]);
  const leaderless = await clusterWith("classic");
  leaderless.topics = [topicLedBy("__consumer_offsets", [1, -1])];
  expect(await findings(leaderless, APACHE)).toEqual([UNLISTED, UNLISTED]);
});

test("refuses a swap while a broker is down too", async () => {
  const cluster = await clusterWith("share");
  cluster.node(2).kill();
  const outage = {
    ...surveyOf(spec, { running: spec }),
    cluster: surveyOf(spec, { running: spec, dead: ["kafka2"] }).cluster,
  };
  expect(await findings(cluster, APACHE, outage)).toContainEqual(ACTIVE);
});
