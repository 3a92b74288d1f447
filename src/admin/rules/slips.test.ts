import { expect, test } from "vitest";
import { principalOf } from "../principals.ts";
import { aclSlip, principalSlip, quotaSlip } from "./slips.ts";

test.each([
  "alice",
  "*",
  "Group:admins",
  "User:spiffe://shop/api",
  "kafka/host.example.com@EXAMPLE.COM",
  "CN=mallory,O=Example",
  "CN=Mary Jones,OU=R\\+D,O=Example\\, Inc.,C=US",
  "CN=*.example.com",
  "CN=a+UID=b,DC=example",
  "CN=Ann+2.5.4.5=#130431323334,O=Example",
  "CN=张三,O=示例（北京）有限公司",
  "1.2.840.113549.1.9.1=#160361406b,CN=a",
  "2.5.4.5=#13023132,CN=till,O=Example",
  "CN=a\\=b,OU=Team \\#1",
  "cn=mapped,o=to lower case",
  "Doe\\, John",
])("%s can be a client's principal", (text) => {
  expect(principalSlip(principalOf(text))).toBeUndefined();
});

test.each([
  ["user:alice", "User:alice"],
  ["User: alice", "User:alice"],
  ["Users:alice", "User:alice"],
  ["User:User:alice", "User:alice"],
  ["User：张三", "User:张三"],
  ["user:*", "User:*"],
  ["alice ", "User:alice"],
  ["alice\u200b", "User:alice"],
  ["shop‐api", "User:shop-api"],
  ['User:"alice"', "User:alice"],
  ["spiffe://shop/api", "User:spiffe://shop/api"],
  ["CN=host:9092", "User:CN=host:9092"],
  ["CN=mallory, O=Example", "User:CN=mallory,O=Example"],
  ["cn=mallory,o=Example", "User:CN=mallory,O=Example"],
  ["O = Example, CN = mallory", "User:CN=mallory,O=Example"],
  ["/O=Example/CN=mallory", "User:CN=mallory,O=Example"],
  ['CN=a, O="Example, Inc.", S=Ohio', "User:CN=a,O=Example\\, Inc.,ST=Ohio"],
  ["subject=CN=mallory,O=Example", "User:CN=mallory,O=Example"],
  ["subject=O = Example, CN = mallory", "User:CN=mallory,O=Example"],
  ["subject=O=Example, CN=mallory", "User:CN=mallory,O=Example"],
  ["Owner: CN=mallory, O=Example", "User:CN=mallory,O=Example"],
  ["CN=\\E5\\BC\\A0,O=M\\C3\\BCller", "User:CN=张,O=Müller"],
  ['CN="a=b", OU="R+D", O="Team #1"', "User:CN=a\\=b,OU=R\\+D,O=Team \\#1"],
  ["EMAILADDRESS=a@k, CN=a", "User:1.2.840.113549.1.9.1=#160361406b,CN=a"],
])("%s is to be written %s", (text, meant) => {
  expect(principalSlip(principalOf(text))?.meant).toBe(meant);
  expect(principalSlip(meant)).toBeUndefined();
});

const ACL = {
  resourceType: "Topic",
  name: "t",
  patternType: "Literal",
  principal: "User:a",
  host: "*",
  operation: "Read",
  permission: "Deny",
};

test.each([
  [{ principal: "User:eve, User:CN=mallory,O=Example" }, "several"],
  [{ principal: "User:eve,bob" }, "several"],
  [{ principal: "User:O=Example" }, "subjectPart"],
  [{ principal: "User:SERIALNUMBER=12, CN=till" }, "attribute"],
  [{ principal: "User:CN=till,serialNumber=12" }, "attribute"],
  [{ principal: "User:CN=till,2.5.4.5=12" }, "attribute"],
  [{ principal: "User:" }, "empty"],
  [{ principal: "User:app-*" }, "pattern"],
  [{ principal: "User:CN=*,O=Example" }, "pattern"],
  [{ name: "orders*" }, "prefix"],
  [{ name: "orders*", patternType: "Prefixed" }, "prefix"],
  [{ name: "*-dev", resourceType: "Group" }, "pattern"],
  [{ name: "*", patternType: "Prefixed" }, "prefixOfAll"],
  [{ name: "a,b" }, "several"],
  [{ name: "a b" }, "topicName"],
  [{ host: "web1" }, "address"],
  [{ host: "::1" }, "spelling"],
  [{ operation: "ClusterAction" }, "operation"],
  [{ name: "a, b", resourceType: "Group" }, undefined],
  [{ name: ".", patternType: "Prefixed" }, undefined],
  [{ name: "*", host: "fe80:0:0:0:0:0:0:1%eth0" }, undefined],
])("the slip of an ACL with %j is %s", (fields, kind) => {
  expect(aclSlip({ ...ACL, ...fields })?.kind).toBe(kind);
});

test.each([
  [{ user: "User:bob" }, { kind: "spelling", meant: "bob" }],
  [{ user: "*" }, { kind: "default" }],
  [{ user: "<default>" }, { kind: "default" }],
  [{ user: "CN=a, O=b" }, { meant: "CN=a,O=b" }],
  [{ user: null, clientId: "app-*" }, { field: "clientId" }],
])("the quota of %j limits nobody", (entity, slip) => {
  expect(quotaSlip(entity)).toMatchObject(slip);
});
