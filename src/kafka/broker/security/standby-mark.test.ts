import { beforeAll, expect, test } from "vitest";
import { AclCluster } from "../../../../test/support/clusters/acl-cluster.ts";
import { createTopicsOf, outcomeOf } from "../../../../test/support/requests/authorization-table.ts";
import { ConfigOperation } from "../../config/alter.ts";
import { STANDBY_CONFIG } from "../../marks/standby.ts";
import { apis } from "../../protocol/apis.ts";

const OWNER = "All Topic:*";
const FOLLOWER = [OWNER, "ClusterAction Cluster"];
const DENIED = "CLUSTER_AUTHORIZATION_FAILED";

let cluster: AclCluster;
let topics = 0;
beforeAll(async () => {
  cluster = await AclCluster.secured();
});

const mark = (value: string | null) => ({ name: STANDBY_CONFIG, value });
const retention = { name: "retention.ms", value: "5" };
const create = (name: string, configs, validateOnly = false) => {
  const request = createTopicsOf(name);
  return cluster.send(1, apis.createTopics, 4, {
    ...request,
    validateOnly,
    topics: [{ ...request.topics[0], configs }],
  });
};
const alter = (api, resourceName: string, configs) =>
  cluster.send(1, api, 1, { resources: [{ resourceType: 2, resourceName, configs }], validateOnly: false });
const replace = (configs) => (name: string) => alter(apis.alterConfigs, name, configs);
const change = (operation: keyof typeof ConfigOperation, config) => (name: string) =>
  alter(apis.incrementalAlterConfigs, name, [{ ...config, configOperation: ConfigOperation[operation] }]);

async function markOf(resourceName: string) {
  await cluster.world.run({ forMs: 200 });
  const resources = [{ resourceType: 2, resourceName, configurationKeys: [STANDBY_CONFIG] }];
  return (await cluster.send(1, apis.describeConfigs, 1, { resources })).results[0].configs[0]?.value ?? "";
}

async function ownedTopic(value: string) {
  const name = `t${topics++}`;
  await cluster.grantOnly(...FOLLOWER);
  expect(outcomeOf(await create(name, value === "" ? [] : [mark(value)]))).toBe(name);
  await cluster.grantOnly(OWNER);
  return name;
}

test("creating a topic with a standby's mark needs ClusterAction, and a denial is logged", async () => {
  await cluster.grantOnly(OWNER, "Create Cluster");
  for (const validateOnly of [true, false])
    expect((await create("marked", [mark("m")], validateOnly)).topics).toMatchObject([
      { errorCode: 31, errorMessage: expect.stringContaining("needs ClusterAction") },
    ]);
  expect(cluster.node(1).log.lines().join("\n")).toMatch(/Denied an operation.*ClusterAction.*CreateTopics/);
  expect(outcomeOf(await create("default", [mark("")]))).toBe("default");
  await cluster.grantOnly(...FOLLOWER);
  expect(outcomeOf(await create("marked", [mark("m")]))).toBe("marked");
});

test.each([
  ["AlterConfigs sets", "", replace([mark("m")]), "m"],
  ["AlterConfigs changes", "m", replace([mark("other")]), "other"],
  ["AlterConfigs empties", "m", replace([mark("")]), ""],
  ["IncrementalAlterConfigs sets", "", change("set", mark("m")), "m"],
  ["IncrementalAlterConfigs empties", "m", change("set", mark("")), ""],
  ["IncrementalAlterConfigs deletes", "m", change("delete", mark(null)), ""],
])("%s the mark only with ClusterAction", async (_, before, send, after) => {
  const name = await ownedTopic(before);
  expect([outcomeOf(await send(name)), await markOf(name)]).toEqual([`${name} ${DENIED}`, before]);
  await cluster.grantOnly(...FOLLOWER);
  expect([outcomeOf(await send(name)), await markOf(name)]).toEqual([name, after]);
});

test.each([
  ["AlterConfigs without the mark", "m", replace([retention])],
  ["AlterConfigs with the same mark", "m", replace([retention, mark("m")])],
  ["AlterConfigs with the default", "", replace([retention, mark("")])],
  ["IncrementalAlterConfigs of another key", "m", change("set", retention)],
])("%s leaves it as it is, and needs no ClusterAction", async (_, value, send) => {
  const name = await ownedTopic(value);
  expect([outcomeOf(await send(name)), await markOf(name)]).toEqual([name, value]);
});
