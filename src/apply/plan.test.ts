import { expect, test } from "vitest";
import { closedMark, copyRestoreId } from "../kafka/marks/marks.ts";
import { suspendRetention } from "../kafka/marks/suspended-retention.ts";
import { parseDeclared } from "./file/text.ts";
import { planApply } from "./plan.ts";
import { stepText } from "./steps.ts";

function plan(text: string, present: object, caller = {}, chosen = {}) {
  const survey = { topics: [], users: [], acls: [], quotas: [], refused: new Map(), ...present };
  const rules = {
    prune: true,
    protection: "enforced",
    caller: { openSetting: "off", ...caller },
    brokers: { count: 1, capsMinIsr: true },
    deletable: new Set(),
    ...chosen,
  };
  const planned = planApply(parseDeclared(text, "k.yaml"), survey, rules);
  return { ...planned, steps: planned.steps.map(stepText), obstacles: planned.obstacles.map((one) => one.text) };
}

const aclsOf = (entries: string) => parseDeclared(`acls: [${entries}]`, "k.yaml").acls.map(({ acl }) => acl);
const topicWith = (own: object, more = {}) => ({
  topics: [{ name: "t", partitions: 1, replicationFactor: 1, replicaCounts: [1], own, isProtected: false, ...more }],
});

test("a prune spares the caller's user and the super users", () => {
  const users = ["ci", "broker", "bob"].map((name) => ({ name, mechanisms: ["SCRAM-SHA-512"], iterations: 4096 }));
  expect(plan('owns: "*"', { users }, { user: "ci", superUsers: ["broker"] }).steps).toEqual(["delete user bob"]);
});

test("a caller with a certificate may be any principal that can alter the cluster", () => {
  const acls = aclsOf(`
    { principal: "User:CN=ci", operation: Alter, cluster: true },
    { principal: ["User:CN=ci", bob, "*"], operation: Read, topic: t }`);
  expect(plan('owns: "*"', { acls }).steps).toEqual([
    "remove ACL: Allow User:bob Read on Topic t",
    "remove ACL: Allow User:* Read on Topic t",
  ]);
});

test.each([
  ["off", {}, 0, 0],
  ["on", {}, 1, 0],
  ["hidden", {}, 1, 0],
  ["denied", {}, 1, 0],
  ["on", { dryRun: true }, 1, 0],
  ["denied", { dryRun: true }, 0, 1],
  ["on", { allowOpen: true }, 0, 1],
])("with the setting %s and %j, a last ACL gives %i obstacles and %i notes", (openSetting, chosen, refusals, notes) => {
  const acls = aclsOf("{ principal: bob, operation: Read, topic: t.unseen }");
  const planned = plan("owns: t", { acls }, { openSetting }, chosen);
  expect([planned.obstacles.length, planned.notes.length]).toEqual([refusals, notes]);
});

test.each([
  ["group: t.g", "topic: t.g", true],
  ["transactionalId: t.x", "transactionalId: t., prefix: true", false],
  ["topic: t.a, prefix: true", "topic: t.a", true],
  ["topic: t.a, prefix: true", "topic: t.ab, prefix: true", true],
  ["topic: t.a, prefix: true", 'topic: "*"', false],
  ["topic: t.a", "topic: t.a, prefix: true", false],
  ["topic: t.a*", "topic: other", false],
])("removing the ACL on %s beside one on %s opens: %s", (removed, kept, opens) => {
  const entry = (resource) => `{ principal: bob, operation: Describe, ${resource} }`;
  const acls = aclsOf(`${entry(removed)}, ${entry(kept)}`);
  const { obstacles } = plan(`owns: t\nacls: [${entry(kept)}]`, { acls }, { openSetting: "on" });
  expect(obstacles).toEqual(opens ? [expect.stringContaining("no ACL would be left")] : []);
});

test("a topic that is deleted keeps its ACLs until it is gone", () => {
  const present = { ...topicWith({}), acls: aclsOf("{ principal: bob, operation: Read, topic: t }") };
  expect(plan("owns: t", present, { openSetting: "on" })).toMatchObject({
    steps: ["delete topic t", expect.stringContaining("remove ACL")],
    obstacles: [],
  });
});

const denial = (rest: string) => `acls:\n  - { operation: Read, deny: true, ${rest} }`;

test.each([
  [denial("topic: t, principal: [User:CN=mallory,O=Example]"), 'write "User:CN=mallory,O=Example" in quotes'],
  [denial("topic: t, principal: [CN=a,O=x,CN=b,OU=y,O=x]"), 'write "User:CN=b,OU=y,O=x" in quotes'],
  [denial('topic: t, principal: "User:CN=mallory, O=Example"'), "write User:CN=mallory,O=Example"],
  [denial("principal: u, topic: shop.*"), "write shop. as a prefix, with prefix: true"],
  [denial("principal: u, group: shop.*"), "prefix: true"],
  [denial('principal: u, group: "*", prefix: true'), "not as a prefix"],
  [denial("principal: u\u200b, topic: t"), "invisible"],
  [denial("principal: u, topic: t, host: web1"), "IP address"],
  ['quotas:\n  - { user: "*", request_percentage: 5 }', "defaultUser: true"],
  ['quotas:\n  - { clientId: "*", request_percentage: 5 }', "defaultClientId: true"],
  ["quotas:\n  - { user: User:u, request_percentage: 5 }", "nobody: write u"],
  ["users:\n  User:u:", "nobody: write u"],
])("%j is refused with its line, unless the cluster has it", (text, advice) => {
  expect(plan(text, {}).obstacles[0]).toContain(advice);
  expect(plan(text, {}).obstacles[0]).toMatch(/^k.yaml:2: /);
  const { users, acls, quotas } = parseDeclared(text, "k.yaml");
  const again = plan(text, { users, acls: acls.map(({ acl }) => acl), quotas });
  expect(again).toMatchObject({ steps: [], obstacles: [] });
  expect(again.notes[0]).toContain(advice);
});

test("an IPv6 address gets Java's spelling in a new ACL, but does not bring a stored one to life", () => {
  const text = denial('principal: u, topic: t, host: "::1"');
  expect(plan(text, {}).steps).toEqual(["add ACL: Deny User:u from 0:0:0:0:0:0:0:1 Read on Topic t"]);
  expect(plan(text, { acls: parseDeclared(text, "k.yaml").acls.map(({ acl }) => acl) }).steps).toEqual([]);
});

test("another order of the cleanup policies is no change", () => {
  const present = topicWith({ "cleanup.policy": "compact,delete" });
  const file = (policy) => `topics: { t: { config: { cleanup.policy: [${policy}] } } }`;
  expect(plan(file("delete, compact"), present).steps).toEqual([]);
  expect(plan(file("delete"), present).steps).toHaveLength(1);
});

test("replicas are added before min.insync.replicas rises, and removed after it falls", () => {
  const file = (factor, min) =>
    `topics: { t: { replicationFactor: ${factor}, config: { min.insync.replicas: ${min} } } }`;
  expect(plan(file(3, 2), topicWith({})).steps[0]).toBe("change the replicas of topic t: 1 -> 3");
  const wide = topicWith({ "min.insync.replicas": "2" }, { replicationFactor: 3, replicaCounts: [3] });
  expect(plan(file(1, 1), wide).steps[1]).toBe("change the replicas of topic t: 3 -> 1");
});

test.each([{ replicaCounts: [2, 1] }, { replicaCounts: [2], hasIdleThrottle: true }])(
  "a change of replicas that stopped at %j is taken up again",
  (state) => {
    const present = topicWith({}, { replicationFactor: 2, ...state });
    expect(plan("topics: { t: { replicationFactor: 2 } }", present).steps).toEqual([
      expect.stringContaining("replicas"),
    ]);
  },
);

test.each([
  ["replicationFactor: 2, config: { min.insync.replicas: 3 }", {}, "refused"],
  ["config: { min.insync.replicas: 2 }", { replicationFactor: 1 }, "refused"],
  ["replicationFactor: 1", { minIsr: 2, capsMinIsr: false }, "refused"],
  ["replicationFactor: 1", { minIsr: 2 }, "named"],
  ["replicationFactor: 2", { minIsr: 2 }, "named"],
  ["replicationFactor: 2", {}, "fine"],
  ["replicationFactor: 3, config: { min.insync.replicas: 2 }", { minIsr: 3, capsMinIsr: false }, "fine"],
  ["replicationFactor: 1", { count: 1 }, "fine"],
])("a new topic with %s on brokers with %j is %s", (entry, brokers, verdict) => {
  const chosen = { brokers: { count: 3, capsMinIsr: true, ...brokers } };
  expect(plan(`topics: { t: { ${entry} } }`, {}, {}, chosen)).toMatchObject({
    obstacles: verdict === "refused" ? [expect.stringContaining("acks=all")] : [],
    notes: verdict === "named" ? [expect.stringMatching(/tolerate no failure.*: t$/)] : [],
  });
});

test("a topic that has too few replicas already is named, but stops nothing", () => {
  expect(plan("topics: { t: {} }", topicWith({ "min.insync.replicas": "2" }), {}, { prune: false })).toMatchObject({
    obstacles: [],
    notes: [expect.stringContaining("its min.insync.replicas is 2")],
  });
});

test("a denial is added before the ACLs that it limits, and removed after them", () => {
  const entries =
    "{ principal: bob, operation: Read, topic: t., prefix: true }, { principal: bob, operation: Read, topic: t.x, deny: true }";
  expect(plan(`acls: [${entries}]`, {}).steps[0]).toContain("Deny");
  expect(plan("owns: t.", { acls: aclsOf(entries) }).steps[1]).toContain("Deny");
});

test.each([
  ["a restore", { "odradek.standby": closedMark(copyRestoreId({ id: "a" }, { number: 1 }), "created", "") }],
  ["a standby", { "odradek.standby": "diverged" }],
  ["a recovery", suspendRetention({})],
])("a topic with the marks of %s is neither changed nor deleted", (_name, own) => {
  for (const text of ["owns: t", "topics: { t: { partitions: 2, config: { retention.ms: 1s } } }"])
    expect(plan(text, topicWith(own))).toMatchObject({ steps: [], skipped: [expect.stringContaining("left alone")] });
  expect(plan("owns: t\ntopics: { t: {} }", topicWith(own))).toMatchObject({ steps: [], skipped: [] });
});

test("a prune keeps the throttles of a rebalance", () => {
  const own = { "leader.replication.throttled.replicas": "0:1", "segment.ms": "1000" };
  expect(plan("owns: t\ntopics: { t: {} }", topicWith(own)).steps).toEqual([
    "change topic t: segment.ms 1000 (1 second) -> (default)",
  ]);
});
