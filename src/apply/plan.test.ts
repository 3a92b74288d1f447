import { expect, test } from "vitest";
import { closedMark, copyRestoreId } from "../kafka/marks/marks.ts";
import { suspendRetention } from "../kafka/marks/suspended-retention.ts";
import { parseDeclared } from "./file/text.ts";
import { planApply } from "./plan.ts";
import { stepText } from "./steps.ts";

function plan(text: string, present: object, caller = {}) {
  const survey = { topics: [], topicNames: [], users: [], acls: [], quotas: [], refused: new Map(), ...present };
  const rules = { prune: true, protection: "enforced", caller: { mayBeOpen: false, ...caller } };
  const planned = planApply(parseDeclared(text, "k.yaml"), survey, rules);
  return { ...planned, steps: planned.steps.map(stepText) };
}

const aclsOf = (entries: string) => parseDeclared(`acls: [${entries}]`, "k.yaml").acls.map(({ acl }) => acl);
const topicWith = (own: object) => ({
  topics: [{ name: "t", partitions: 1, replicationFactor: 1, own, isProtected: false }],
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

test("brokers that hide whether they are open get a note about a topic's last ACL, and no refusal", () => {
  const present = {
    ...topicWith({}),
    topicNames: ["t"],
    acls: aclsOf("{ principal: bob, operation: Read, topic: t }"),
  };
  expect(plan("owns: t\ntopics: { t: {} }", present, { mayBeOpen: true, isOpen: false })).toMatchObject({
    obstacles: [],
    notes: [expect.stringContaining("no ACL is left for Topic t")],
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
