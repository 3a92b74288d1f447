import { expect, test } from "vitest";
import { AclCluster } from "../../../../test/support/clusters/acl-cluster.ts";
import { adminOf } from "../../../admin/admin.ts";
import { createApp } from "../../server/app.ts";
import { openContext } from "../../server/context.ts";
import { produceRecord } from "../../views/records.ts";
import { routes } from "../index.ts";

const cluster = await AclCluster.secured();
const { world } = cluster;
const admin = adminOf(cluster.client({ host: cluster.adminNode.host }), 5000);

function consoleOn({ host }) {
  const app = createApp(openContext(host, { bootstrap: [{ host: "kafka1", port: 9092 }] }), { routes });
  return async (path: string) => {
    const response = await world.settle(
      Promise.resolve(app.request(`/api${path}`, { headers: { host: "localhost" } })),
    );
    return { status: response.status, ...(await response.json()) };
  };
}

const write = (topic: string, bytes: number) =>
  world.settle(produceRecord(admin, { topic, key: Buffer.from("k"), value: Buffer.alloc(bytes), headers: [] }));

async function createRefusingTopic(name: string) {
  const configs = new Map([["max.message.bytes", "1000"]]);
  await world.settle(admin.cluster.createTopic({ name, partitions: 1, replicationFactor: 1, configs }));
  await write(name, 10);
  await expect(write(name, 2000)).rejects.toMatchObject({ code: "MESSAGE_TOO_LARGE" });
}

const topicsIn = ({ findings }) => findings.map(({ topic }) => topic).toSorted();

test("each console shows only what its user may describe, and records only if it may read them", async () => {
  for (const topic of ["open", "secret"]) {
    await createRefusingTopic(topic);
    await world.settle(admin.groups.resetOffsets(`${topic}-readers`, [{ topic, partition: 0, offset: 0 }]));
  }
  await cluster.grantOnly("Describe Topic:open", "Describe Group:open-readers");
  const [asAdmin, asUser] = [consoleOn(cluster.adminNode), consoleOn(cluster.clientNode)];
  expect(topicsIn(await asAdmin("/applications"))).toEqual(["open", "secret"]);
  expect(topicsIn(await asUser("/applications"))).toEqual(["open"]);
  expect(await asUser("/topics/open/activity")).toMatchObject({ refusals: [{ kind: "too-large", count: 1 }] });
  expect(await asUser("/topics/secret/activity")).toMatchObject({ findings: [], refusals: [], writes: null });
  for (const route of ["activity", "unread"])
    expect(await asUser(`/group/${route}?group=secret-readers`)).toMatchObject({ status: 404 });

  expect(await asAdmin("/topics/open/keys?partition=0")).toMatchObject({ keys: [{ key: "k", count: 1 }] });
  for (const query of ["", "?partition=0", "?setting=retention.bytes&value=0"])
    expect((await asAdmin(`/topics/open/harm${query}`)).records).toBeGreaterThan(0);
  expect(await asAdmin("/topics/open/harm?setting=retention.ms&value=-1")).toMatchObject({ records: 0, unknown: [] });
  expect(await asUser("/topics/open/keys?partition=0")).toMatchObject({
    error: { code: "TOPIC_AUTHORIZATION_FAILED" },
  });
  const unread = "/group/unread?group=open-readers";
  expect((await asAdmin(unread)).partitions).toMatchObject([{ lag: 1, oldest: { offset: 0 } }]);
  expect((await asUser(unread)).partitions).toEqual([{ topic: "open", partition: 0, lag: 1, isCommitted: true }]);
});

test("the findings are reused for some seconds, and the page of a missing topic causes none", async () => {
  const get = consoleOn(cluster.adminNode);
  const first = await get("/applications");
  await createRefusingTopic("later");
  expect(await get("/applications")).toEqual(first);
  for (let visits = 0; visits < 5; visits++) {
    expect(await get("/topics/missing/activity")).toMatchObject({ status: 200, refusals: [], writes: null });
    await world.run({ forMs: 3000 });
  }
  expect(topicsIn(await get("/applications"))).toEqual(["later", ...topicsIn(first)]);
});

test("after its coordinator has restarted, a group is shown as not checked yet", async () => {
  const get = consoleOn(cluster.adminNode);
  const undecided = async () => [
    (await get("/applications")).unchecked.undecidedGroups.includes("open-readers"),
    (await get("/group/activity?group=open-readers")).isUndecided,
  ];
  await world.settle(admin.groups.resetOffsets("open-readers", [{ topic: "later", partition: 0, offset: 0 }]));
  expect(await undecided()).toEqual([false, false]);
  await cluster.stop(1);
  await cluster.start(1);
  await world.run({ forMs: 10_000 });
  expect(await undecided()).toEqual([true, true]);
  await world.run({ forMs: 60_000 });
  expect(await undecided()).toEqual([false, false]);
});
