import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { surveyCluster } from "./survey.ts";
import { uncheckedAmong } from "./unchecked-members.ts";

test.each([
  ["silent silent", { lacksTls: true }, [0, 1]],
  ["silent ECONNREFUSED ETIMEDOUT", { lacksTls: true }, [0]],
  ["silent", {}, []],
  ["ERR_TLS_CERTIFICATE_REQUIRED ERR_TLS_EXPIRED", {}, [0]],
  ["ETIMEDOUT ENOTFOUND", {}, [0, 1]],
  ["ETIMEDOUT ENOTFOUND", { isDiscovered: false }, []],
  ["ETIMEDOUT serving", {}, []],
  ["ECONNREFUSED", {}, []],
  ["ECONNREFUSED", { isBehindLoopback: true }, [0]],
])("of the members %s, with %j, these are not checked: %j", (states, viewpoint, ids) => {
  const members = states.split(" ").map((word, id) => ({
    id,
    address: { host: `zk${id}`, port: 2181 },
    state: word.startsWith("E") ? { kind: "unreachable", code: word } : { kind: word },
  }));
  const from = { isDiscovered: true, isBehindLoopback: false, lacksTls: false, ...viewpoint };
  expect(uncheckedAmong(members, from).map(({ id }) => id)).toEqual(ids);
});

test("members that this machine cannot reach count as down once the brokers cannot reach them either", async () => {
  const { world, clientNode, zookeeperNode } = await SimulatedBrokers.start(1);
  const target = { bootstrap: [{ host: "kafka1", port: 9092 }] };
  const survey = () => world.settle(surveyCluster(clientNode.host, target, { timeoutMs: 1000, thorough: false }));
  world.net.partition([clientNode], [zookeeperNode]);
  expect(await survey()).toMatchObject({ members: [], uncheckedMembers: [{}] });
  zookeeperNode.kill();
  expect(await survey()).toMatchObject({ members: [{ state: { kind: "unreachable" } }], uncheckedMembers: [] });
});
