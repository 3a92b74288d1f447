import { expect, test } from "vitest";
import { aclOf } from "../../../../test/support/requests/authorization-table.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import { engineProblems } from "./problems.ts";

function warnings(acls, { version = "2.7.1", isOpen = false } = {}) {
  const text = `
hosts: [a, b, c]
engine: apache
tarball: k.tgz
settings:
  authorizer.class.name: kafka.security.authorizer.AclAuthorizer
  super.users: User:ANONYMOUS; User:root
  allow.everyone.if.no.acl.found: ${isOpen}`;
  const stored = { topics: [], brokers: new Map(), acls };
  return engineProblems(parseClusterFile(text, "c.yaml"), stored, version).map(({ message }) => message);
}

const allow = (user, what, host = "*") => aclOf(what, `User:${user}`, host);
const naming = (names) => [expect.stringContaining(`lack it: ${names}. `)];
const [WRITE, IDEMPOTENT] = ["Write Topic:t", "IdempotentWrite Cluster"];

test("names the writers that lack IdempotentWrite, only for Kafka 2.7", () => {
  const acls = [
    ...["shop", "root", "granted", "elsewhere"].map((user) => allow(user, WRITE)),
    allow("owner", "All Topic:t", "10.0.0.1"),
    allow("reader", "Read Topic:t"),
    allow("granted", IDEMPOTENT),
    allow("elsewhere", IDEMPOTENT, "10.0.0.1"),
  ];
  expect(warnings(acls)).toEqual(naming("User:elsewhere, User:owner, User:shop"));
  expect(warnings(acls, { version: "2.8.2" })).toEqual([]);
  const forAll = [...acls, allow("*", IDEMPOTENT)];
  expect(warnings(forAll)).toEqual([]);
  expect(warnings([...forAll, { ...allow("shop", IDEMPOTENT), permission: "Deny" }])).toEqual(naming("User:shop"));
});

test("with allow.everyone.if.no.acl.found, only an ACL on the cluster stops producers", () => {
  expect(warnings([allow("shop", WRITE)], { isOpen: true })).toEqual([]);
  expect(warnings([allow("ops", "All Cluster")], { isOpen: true })).toEqual(naming("User:*"));
});

test("says so if the ACLs are unknown", () => {
  expect(warnings("unknown")).toEqual([expect.stringContaining("could not be listed")]);
});
