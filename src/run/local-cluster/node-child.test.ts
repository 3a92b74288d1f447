// @isolated
import { expect, test } from "vitest";
import { nodeEnvironment } from "./node-child.ts";

test("a node gets the extra certificates, and all of Node's options but the inspector's", () => {
  const { NODE_EXTRA_CA_CERTS, NODE_OPTIONS } = nodeEnvironment({
    NODE_EXTRA_CA_CERTS: "/ca.pem",
    NODE_OPTIONS: "--inspect-brk=9229 --use-openssl-ca --inspect-port 0 --require /a--inspect/.pnp.cjs --inspect",
  });
  expect(NODE_EXTRA_CA_CERTS).toBe("/ca.pem");
  expect(NODE_OPTIONS?.trim().split(/ +/)).toEqual(["--use-openssl-ca", "--require", "/a--inspect/.pnp.cjs"]);
});
