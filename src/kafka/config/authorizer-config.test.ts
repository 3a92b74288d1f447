import { expect, test } from "vitest";
import { parseProperties } from "../../lib/java/properties.ts";
import { readBrokerConfig } from "./broker-config.ts";
import { ACL_AUTHORIZERS } from "./keys/authorizer.ts";

function read(...lines: readonly string[]) {
  return readBrokerConfig(parseProperties(["zookeeper.connect=zk:2181", ...lines].join("\n"), "file"), "file");
}

const ENABLED = `authorizer.class.name=${ACL_AUTHORIZERS[0]}`;

test.each(ACL_AUTHORIZERS)("reads the settings of %s", (name) => {
  const { config, warnings } = read(
    `authorizer.class.name=${name}`,
    "super.users=User:CN=a,O=b:c; User:root;",
    "allow.everyone.if.no.acl.found=TRUE",
    "authorizer.zookeeper.url=zk:2181",
  );
  expect(warnings).toEqual([]);
  expect(config.authorizer).toEqual({
    superUsers: [
      { type: "User", name: "CN=a,O=b:c" },
      { type: "User", name: "root" },
    ],
    allowsWithoutAcls: true,
  });
});

test.each([
  ["authorizer.class.name=com.example.Ranger", /com\.example\.Ranger.*AclAuthorizer/],
  ["super.users=root", /super\.users=root.*User:admin/],
  ["allow.everyone.if.no.acl.found=yes", /true or false/],
  ["authorizer.zookeeper.url=other:2181", /can't differ from zookeeper\.connect/],
  ["authorizer.zookeeper.ssl.client.enable=true", /can't differ from zookeeper\.ssl\.client\.enable/],
])("refuses %s", (line, message) => {
  expect(() => read(ENABLED, line)).toThrow(message);
});

test.each([
  ["User:ann,User:ben", "this is one principal: separate principals with semicolons"],
  ["User:CN=a,O=b, User:CN=c", "separate principals with semicolons"],
  ["User:ann User:ben", "separate principals with semicolons"],
  ["User:ann,ben", "write User:NAME for each name"],
  ["User:ann;user:ben", "entry 2 matches nobody: a principal starts with exactly User:"],
  ["User: ann", "remove the space"],
  ["User:*", "no wildcard"],
  ["User:CN=ann, O=shop", "without spaces"],
  ["User:/O=shop/CN=ann", "OpenSSL's form"],
  ["User:emailAddress=a@b,CN=ann", "email address"],
  ['"User:ann;User:ben"', "quotes are part of the value"],
  ["User:ann；User:ben", "U+FF1B"],
])("warns about super.users=%s", (value, slip) => {
  const { warnings } = read(ENABLED, `super.users=${value}`);
  expect(warnings).toEqual([expect.stringContaining(slip)]);
  expect(warnings[0]).toMatch(/^file:3: super\.users=/);
});

test("warns that super.users protects nothing without an authorizer", () => {
  const { config, warnings } = read("super.users=User:root");
  expect(config.authorizer).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining("every client may do everything")]);
});
