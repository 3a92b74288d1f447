import { expect, test } from "vitest";
import { aclOf } from "../../../test/support/requests/authorization-table.ts";
import { forgeryRiskOf } from "./forgery-risk.ts";

const acl = (user, grant, changes = {}) => ({ ...aclOf(grant, `User:${user}`, "*"), ...changes });
const [LETTERS, JOBS] = [acl("ann", "Write Topic dlq.jobs"), acl("ann", "Write Topic jobs")];
const riskOf = (acls, allowsWithoutAcls) =>
  forgeryRiskOf({ acls, allowsWithoutAcls }, { topic: "jobs", deadLetterTopic: "dlq.jobs" });

test.each([
  ["a writer of letters alone", [LETTERS], "User:ann"],
  ["a prefix", [acl("ann", "All Topic dlq.", { patternType: "Prefixed" })], "User:ann"],
  ["a writer of all topics but the queue's", [acl("*", "Write Topic *"), { ...JOBS, permission: "Deny" }], "User:ann"],
  ["a writer of the queue from one host only", [LETTERS, { ...JOBS, host: "10.0.0.1" }], "User:ann"],
  ["a grant to everyone", [acl("*", "Write Topic dlq.jobs"), JOBS], "User:*"],
])("%s is a risk", (_, acls, principal) => {
  expect(riskOf(acls, false).principals).toEqual([principal]);
});

test.each([
  ["a writer of both topics", [LETTERS, JOBS]],
  ["a reader", [acl("ann", "Read Topic dlq.jobs")]],
  ["a denied writer", [LETTERS, { ...LETTERS, permission: "Deny" }]],
  ["a broker", [LETTERS, acl("ann", "ClusterAction Cluster")]],
])("%s is no risk", (_, acls) => {
  expect(riskOf(acls, false)).toBeUndefined();
});

test("a topic without ACLs is judged by the brokers' setting", () => {
  expect(riskOf([JOBS], false)).toBeUndefined();
  expect(riskOf([JOBS], true).principals).toEqual(["User:*"]);
  expect(riskOf([JOBS], undefined).kind).toBe("unknownWriters");
  expect(riskOf([LETTERS], true)).toBeUndefined();
  expect(riskOf([], undefined)).toBeUndefined();
});
