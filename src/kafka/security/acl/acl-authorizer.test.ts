import { expect, test } from "vitest";
import { runSteps } from "../../../lib/async/steps.ts";
import { ANY_TOPIC, isAuthorized, type Principal, type Resource } from "../../network/authorizer.ts";
import { aclHost, byPattern, SUPPORTED_OPERATIONS, type Acl, type AclFilter } from "../../protocol/acls.ts";
import { AclAuthorizer } from "./acl-authorizer.ts";

const ALICE: Principal = { type: "User", name: "alice" };
const BASE: Acl = {
  resourceType: "Topic",
  name: "orders",
  patternType: "Literal",
  principal: "User:alice",
  host: "*",
  operation: "Read",
  permission: "Allow",
};

function authorizerOf(changes: readonly Partial<Acl>[], allowsWithoutAcls = false) {
  const superUsers = [{ type: "User", name: "root" }];
  const authorizer = new AclAuthorizer({ superUsers, allowsWithoutAcls, denials: { add: () => undefined } });
  const stored = byPattern(changes.map((change) => ({ ...BASE, ...change }))).map((one) => ({ ...one, version: 0 }));
  authorizer.update({ isComplete: true, stored });
  return authorizer;
}

const ORDERS: Resource = { type: "Topic", name: "orders" };

function allowed(authorizer: AclAuthorizer, resource = ORDERS, principal = ALICE, clientHost = "10.0.0.1"): string {
  const context = { authorizer, principal, clientHost };
  return SUPPORTED_OPERATIONS.Topic.filter((operation) => isAuthorized(context, { operation, resource })).join(" ");
}

const EVERYTHING = SUPPORTED_OPERATIONS.Topic.join(" ");

test.each<[string, Partial<Acl>[], string]>([
  ["no ACL", [], ""],
  ["a literal name", [{}], "Read Describe"],
  ["a literal name is no prefix", [{ name: "order" }], ""],
  ["a prefix", [{ name: "ord", patternType: "Prefixed" }], "Read Describe"],
  ["the whole name as a prefix", [{ patternType: "Prefixed" }], "Read Describe"],
  ["a longer prefix", [{ name: "orders-", patternType: "Prefixed" }], ""],
  ["the wildcard", [{ name: "*" }], "Read Describe"],
  ["a prefixed * is no wildcard", [{ name: "*", patternType: "Prefixed" }], ""],
  ["another type of resource", [{ resourceType: "Group" }], ""],
  ["every principal", [{ principal: "User:*" }], "Read Describe"],
  ["other principals", [{ principal: "User:Alice" }, { principal: "Group:alice" }], ""],
  ["the client's host", [{ host: "10.0.0.1" }], "Read Describe"],
  ["another host", [{ host: "10.0.0.2" }], ""],
  ["All", [{ operation: "All" }], EVERYTHING],
  ["Write", [{ operation: "Write" }], "Write Describe"],
  ["Delete", [{ operation: "Delete" }], "Describe Delete"],
  ["Alter", [{ operation: "Alter" }], "Describe Alter"],
  ["Create", [{ operation: "Create" }], "Create"],
  ["AlterConfigs", [{ operation: "AlterConfigs" }], "DescribeConfigs AlterConfigs"],
  ["a denial implies no other", [{}, { permission: "Deny" }], "Describe"],
  ["a denial of an implied operation", [{}, { permission: "Deny", operation: "Describe" }], "Read"],
  ["a broad denial", [{}, { name: "*", principal: "User:*", operation: "All", permission: "Deny" }], ""],
  ["a denial by prefix", [{}, { name: "o", patternType: "Prefixed", permission: "Deny" }], "Describe"],
  ["a denial for another host", [{}, { host: "10.0.0.2", permission: "Deny" }], "Read Describe"],
])("decides: %s", (_, acls, expected) => {
  expect(allowed(authorizerOf(acls))).toBe(expected);
  // A pattern with many entries has an index.
  const others = acls.flatMap((acl) => Array.from({ length: 40 }, (__, at) => ({ ...acl, principal: `User:${at}` })));
  expect(allowed(authorizerOf([...others, ...acls]))).toBe(expected);
});

test("a super user is never denied", () => {
  const authorizer = authorizerOf([{ principal: "User:*", operation: "All", permission: "Deny" }]);
  expect(allowed(authorizer, ORDERS, { type: "User", name: "root" })).toBe(EVERYTHING);
  expect(allowed(authorizer, ORDERS, { type: "Group", name: "root" })).toBe("");
});

test("allow.everyone.if.no.acl.found ends with anyone's first ACL on the resource", () => {
  expect(allowed(authorizerOf([{ name: "other" }], true))).toBe(EVERYTHING);
  expect(allowed(authorizerOf([{ name: "o", patternType: "Prefixed", principal: "User:bob" }], true))).toBe("");
});

test("cached decisions are kept apart by principal, host and type, and end with a change", () => {
  const pattern = { ...BASE, name: "ord", patternType: "Prefixed", host: "10.0.0.1" } as const;
  const authorizer = authorizerOf([pattern, { ...pattern, name: "abc" }]);
  expect(allowed(authorizer)).toBe("Read Describe");
  expect(allowed(authorizer, ORDERS, ALICE, "10.0.0.2")).toBe("");
  expect(allowed(authorizer, ORDERS, { type: "User", name: "bob" })).toBe("");
  expect(allowed(authorizer, { type: "Group", name: "orders" })).toBe("");
  authorizer.update({ isComplete: false, stored: [{ pattern, entries: [], version: undefined }] });
  expect(allowed(authorizer)).toBe("");
  expect(allowed(authorizer, { type: "Topic", name: "abcd" })).toBe("Read Describe");
});

test.each<[Partial<Acl>[], boolean]>([
  [[{}], true],
  [[{ name: "*" }, { permission: "Deny" }], true],
  [[{ patternType: "Prefixed" }, { permission: "Deny" }], true],
  [[{}, { name: "o", patternType: "Prefixed", permission: "Deny" }], false],
  [[{ principal: "User:bob" }], false],
])("with %j, some topic may be read: %s", (acls, expected) => {
  expect(allowed(authorizerOf(acls), ANY_TOPIC).includes("Read")).toBe(expected);
});

test("IPv6 hosts are spelled as in Java", () => {
  expect(["::1", "2001:DB8::0a:1", "fe80::%eth0", "::1.2.3.4", "1:2:3:4:5:6:7:8"].map(aclHost)).toEqual([
    "0:0:0:0:0:0:0:1",
    "2001:db8:0:0:0:0:a:1",
    "fe80:0:0:0:0:0:0:0%eth0",
    "0:0:0:0:0:0:102:304",
    "1:2:3:4:5:6:7:8",
  ]);
  expect(allowed(authorizerOf([{ host: "0:0:0:0:0:0:0:1" }]), ORDERS, ALICE, "::1")).toBe("Read Describe");
});

test.each<[AclFilter, string]>([
  [{}, "Literal:orders Prefixed:orders Prefixed:ord Literal:* Literal:other"],
  [{ name: "orders" }, "Literal:orders Prefixed:orders"],
  [{ name: "orders", patternType: "Literal" }, "Literal:orders"],
  [{ name: "orders", patternType: "Match" }, "Literal:orders Prefixed:orders Prefixed:ord Literal:*"],
  [{ resourceType: "Group" }, ""],
  [{ principal: "User:bob", operation: "Read", host: "*", permission: "Allow" }, "Literal:other"],
])("the filter %j finds %s", (filter, expected) => {
  const authorizer = authorizerOf([
    {},
    { patternType: "Prefixed" },
    { name: "ord", patternType: "Prefixed" },
    { name: "*" },
    { name: "other", principal: "User:bob" },
  ]);
  expect(
    runSteps(authorizer.find(filter))
      .map(({ pattern: { patternType, name } }) => `${patternType}:${name}`)
      .join(" "),
  ).toBe(expected);
});
