// @tier gate
import { expect, test } from "vitest";
import { AclCluster } from "../../../../test/support/clusters/acl-cluster.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { createApp } from "../../server/app.ts";
import { openContext } from "../../server/context.ts";
import { routes } from "../index.ts";

function consoleOn({ world }: SimulatedBrokers, { host }, readOnly = false) {
  const app = createApp(openContext(host, { bootstrap: [{ host: "kafka1", port: 9092 }], readOnly }), { routes });
  return async (key: string, input?: object) => {
    const [method, path] = key.split(" ");
    const headers = { host: "localhost", "content-type": "application/json" };
    const request = { method, headers, body: input && JSON.stringify(input) };
    const response = await world.settle(Promise.resolve(app.request(`/api${path}`, request)));
    return { status: response.status, ...(await response.json()) };
  };
}

const cluster = await AclCluster.secured();
const call = consoleOn(cluster, cluster.adminNode);
const topic = { resourceType: "Topic", name: "orders" };
const short = (acls) => acls.map((acl) => `${acl.permission} ${acl.operation} ${acl.name}`);

test("creates a user, changes its password and deletes it, and no response holds the password", async () => {
  const login = { user: "a/<b>", password: "the-secret" };
  const responses = [
    await call("POST /users", login),
    await call("POST /users", login),
    await call("PUT /users/password", login),
    await call("PUT /users/password", { ...login, password: login.password.repeat(200) }),
    await call("GET /users"),
    await call("DELETE /users", { user: login.user }),
    await call("PUT /users/password", login),
  ];
  expect(responses.map(({ status }) => status)).toEqual([200, 409, 200, 400, 200, 200, 404]);
  expect(responses[4].users).toMatchObject([{ user: login.user, credentials: { length: 2 } }]);
  expect(JSON.stringify(responses)).not.toContain(login.password);
});

test("adds ACLs by role and by operation, finds what applies to a resource, and removes exactly those named", async () => {
  const resources = [{ ...topic, name: "ord", patternType: "Prefixed" }];
  const plan = await call(`GET /acls/plan?principal=alice&roles=["producer"]&resources=${JSON.stringify(resources)}`);
  expect(short(plan.acls)).toEqual([
    "Allow Write ord",
    "Allow Describe ord",
    "Allow Create ord",
    "Allow IdempotentWrite kafka-cluster",
  ]);
  expect((await call("GET /acls?principal=alice")).acls).toEqual([]);
  expect(await call("POST /acls", { principal: "alice", roles: ["producer"], resources })).toEqual(plan);
  const denial = { principal: "alice", permission: "Deny", operations: ["Write"], host: "::1", resources: [topic] };
  const { acls } = await call("POST /acls", denial);
  expect(acls).toMatchObject([{ principal: "User:alice", host: "0:0:0:0:0:0:0:1" }]);

  const applying = async (name) =>
    short((await call(`GET /acls?resourceType=Topic&name=${name}&principal=alice`)).acls);
  const allowed = ["Allow Create ord", "Allow Describe ord", "Allow Write ord"];
  expect(await applying("orders")).toEqual(["Deny Write orders", ...allowed]);
  expect(await applying("other")).toEqual([]);
  expect((await call("DELETE /acls", { acls })).acls).toEqual(acls);
  expect(await applying("orders")).toEqual(allowed);
});

test.each([
  [{}, "either roles or operations"],
  [{ roles: ["consumer"] }, "needs a group"],
  [{ roles: ["producer"], permission: "Deny" }, "only be allowed"],
  [{ operations: ["ClusterAction"] }, "not an operation on a Topic"],
  [{ operations: ["Read"], host: "web1" }, "must be an IP address"],
  [{ operations: ["Read"], principal: "CN=a, O=b" }, "write User:CN=a,O=b"],
  [{ operations: ["Read"], resources: [{ ...topic, name: "orders*" }] }, "write orders as a prefix"],
])("refuses the ACL %j", async (rest, message) => {
  expect(await call("POST /acls", { principal: "bob", resources: [topic], ...rest })).toMatchObject({
    status: 400,
    error: { message: expect.stringContaining(message) },
  });
});

test("a removal that leaves out a field is refused, because it would match more", async () => {
  expect((await call("DELETE /acls", { acls: [topic] })).status).toBe(400);
});

test("sets and removes quotas of users, client ids, defaults and addresses", async () => {
  const both = { user: "alice", clientId: null };
  await call("PATCH /quotas", { entity: both, values: { producer_byte_rate: 1024, request_percentage: 12.5 } });
  await call("PATCH /quotas", { entity: both, values: { producer_byte_rate: null } });
  await call("PATCH /quotas", { entity: { ip: "192.0.2.1" }, values: { connection_creation_rate: 0 } });
  expect((await call("GET /quotas")).quotas).toEqual([
    { entity: both, values: { request_percentage: 12.5 } },
    { entity: { ip: "192.0.2.1" }, values: { connection_creation_rate: 0 } },
  ]);
  expect((await call("PATCH /quotas", { entity: both, values: { producer_byte_rate: -1 } })).status).toBe(400);
  expect((await call("DELETE /quotas", { entity: {} })).status).toBe(400);
  for (const entity of [both, { ip: "192.0.2.1" }]) await call("DELETE /quotas", { entity });
  expect((await call("GET /quotas")).quotas).toEqual([]);
});

test("refuses a quota and a user that would match nobody", async () => {
  for (const user of ["User:bob", "*"])
    expect((await call("PATCH /quotas", { entity: { user }, values: { request_percentage: 5 } })).status).toBe(400);
  expect((await call("POST /users", { user: "User:bob", password: "secret" })).status).toBe(400);
});

test("removes a resource's last ACL on open brokers only with consent to that", async () => {
  const open = await SimulatedBrokers.start(1, [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ]);
  const onOpen = consoleOn(open, open.clientNode);
  const { acls } = await onOpen("POST /acls", { principal: "a", operations: ["Read", "Write"], resources: [topic] });
  expect((await onOpen(`GET /acls/opening?acls=${JSON.stringify(acls)}`)).opening).toMatchObject({ patterns: [topic] });
  expect(await onOpen("DELETE /acls", { acls })).toMatchObject({ status: 409, error: { code: "ERR_WOULD_OPEN" } });
  expect((await onOpen("DELETE /acls", { acls: [acls[0]] })).acls).toHaveLength(1);
  expect((await onOpen("DELETE /acls", { acls, allowOpen: true })).acls).toHaveLength(1);
});

test("a principal without ACLs is told so, and still sees the rest", async () => {
  const asNobody = consoleOn(cluster, cluster.clientNode);
  for (const path of ["/users", "/acls", "/quotas", "/brokers/1/settings", "/brokers/1/log-dirs"])
    expect({ path, ...(await asNobody(`GET ${path}`)) }).toMatchObject({
      path,
      status: 403,
      error: { code: "CLUSTER_AUTHORIZATION_FAILED" },
    });
  for (const path of ["/overview", "/findings", "/topics", "/topic-usage", "/groups", "/transactions"])
    expect({ path, ...(await asNobody(`GET ${path}`)) }).toMatchObject({ path, status: 200 });
});

test("a read-only console changes none of them", async () => {
  const readOnly = consoleOn(cluster, cluster.adminNode, true);
  for (const key of Object.keys(routes).filter((one) => /^(?!GET)\w+ \/(users|acls|quotas)/.test(one)))
    expect([key, (await readOnly(key, {})).error.code]).toEqual([key, "ERR_READ_ONLY"]);
});

test("says that a cluster has no authorizer", async () => {
  const open = new SimulatedBrokers(1);
  await open.start(1);
  expect(await consoleOn(open, open.clientNode)("GET /acls")).toMatchObject({ hasAuthorizer: false, acls: [] });
});
