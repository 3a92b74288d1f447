import { expect, test } from "vitest";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import { lostDenials } from "./denials.ts";

/** `PERMISSION USER OPERATION NAME [HOST]`. A name that ends in a dot is a prefix, and `g` is a group. */
function aclOf(text: string): Acl {
  const [permission, user, operation, name = "", host = "*"] = text.split(" ");
  const pattern = {
    resourceType: name === "g" ? "Group" : "Topic",
    patternType: name.endsWith(".") ? "Prefixed" : "Literal",
  };
  return { ...pattern, name, principal: `User:${user}`, host, operation, permission } as Acl;
}

const MOVED = [
  { resourceType: "Topic", name: "shop.a" },
  { resourceType: "Topic", name: "shop.b" },
  { resourceType: "Group", name: "g" },
] as const;

test.each([
  ["Deny eve Read shop.a", [], ""],
  ["Deny eve Read shop.a", ["Allow eve Read shop."], "shop.a"],
  ["Deny eve Read shop.", ["Allow * All *"], "shop.a shop.b"],
  ["Deny eve Read shop.", ["Allow * All *", "Deny eve Read shop.a"], "shop.b"],
  ["Deny eve Read shop.a", ["Allow * All *", "Deny eve All shop."], ""],
  ["Deny eve Read shop.a", ["Allow bob Read shop.a", "Allow eve Write shop.a"], ""],
  ["Deny eve Describe shop.a", ["Allow eve Write shop.a"], "shop.a"],
  ["Deny eve All shop.a", ["Allow eve Write shop.a"], "shop.a"],
  ["Deny * Write shop.a", ["Allow bob Write shop.a 10.0.0.1"], "shop.a"],
  ["Deny eve Read shop.a 10.0.0.2", ["Allow eve Read shop.a 10.0.0.1"], ""],
  ["Deny eve Read shop.a", ["Allow eve Read shop.a", "Deny eve Read shop.a 10.0.0.1"], "shop.a"],
  ["Deny eve Read g", ["Allow eve Read g"], "g"],
  ["Deny eve Read other", ["Allow eve Read *"], ""],
])("%s at the source and %j at the target lose the denial on [%s]", (denial, acls, names) => {
  const lost = lostDenials([aclOf(denial)], MOVED, { acls: acls.map(aclOf), allowsWithoutAcls: false });
  expect(lost.flatMap(({ allowedOn }) => allowedOn).join(" ")).toBe(names);
});

test("a target that is open by default allows only what has no ACL", () => {
  const rules = { acls: [aclOf("Allow bob Read shop.a")], allowsWithoutAcls: true };
  expect(lostDenials([aclOf("Deny eve Read shop.")], MOVED, rules)).toMatchObject([{ allowedOn: ["shop.b"] }]);
});
