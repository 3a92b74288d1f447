import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Secret } from "../../lib/config/key.ts";
import { CLIENT_SERVICE, DigestClient, DigestServer, prover, QUORUM_SERVICE } from "./digest-md5.ts";

let counter = 0;
const random = { below: () => 0, bytes: (length) => Buffer.alloc(length, ++counter) };
const EMPTY = Buffer.alloc(0);
const serverOf = (user, password) => new DigestServer(CLIENT_SERVICE, new Map([[user, new Secret(password)]]), random);
const clientOf = (user, password, service = CLIENT_SERVICE) =>
  new DigestClient(service, { user, password: new Secret(password) }, random);

test("computes the example of RFC 2831", () => {
  const proof = prover({
    user: "chris",
    password: "secret",
    realm: "elwood.innosoft.com",
    nonce: "OA6MG9tEQGm2hh",
    cnonce: "OA6MHXh6VqTrRk",
    uri: "imap/elwood.innosoft.com",
  });
  expect([proof("AUTHENTICATE"), proof("")]).toEqual([
    "d388dad90d4bbd760a152321f2143af7",
    "ea40f60335c427b5527b84dbabcdfffd",
  ]);
});

test("any user name and password authenticate both sides", async () => {
  const text = fc.string({ unit: fc.constantFrom("é", "密", "😀", ...'a "\\,=:\n'.split("")) });
  await fc.assert(
    fc.property(text, text, (user, password) => {
      const [server, client] = [serverOf(user, password), clientOf(user, password)];
      expect(client.evaluate(server.evaluate(client.evaluate(server.evaluate(EMPTY))))).toBeUndefined();
      expect(server.user).toBe(user);
    }),
  );
});

test.each([
  ["a wrong password", () => clientOf("ada", "other"), "", "wrong user name or password"],
  ["an unknown user", () => clientOf("bob", ""), "", "wrong user name or password"],
  ["a response for another service", () => clientOf("ada", "pw", QUORUM_SERVICE), "", "does not answer the challenge"],
  ["acting as another user", () => clientOf("ada", "pw"), ',authzid="super"', "can't act as another"],
  ["a second user name", () => clientOf("ada", "pw"), ',USERNAME="super"', "malformed"],
])("refuses %s, and allows no second attempt", (_name, newClient, more, message) => {
  const server = serverOf("ada", "pw");
  const challenge = server.evaluate(EMPTY);
  expect(() => server.evaluate(Buffer.concat([newClient().evaluate(challenge), Buffer.from(more)]))).toThrow(message);
  expect(() => server.evaluate(clientOf("ada", "pw").evaluate(challenge))).toThrow("DIGEST-MD5");
  expect(server.user).toBeUndefined();
});

test("a recorded response is useless in another exchange, and a client notices an impostor", () => {
  const [client, second] = [clientOf("ada", "pw"), serverOf("ada", "pw")];
  const response = client.evaluate(serverOf("ada", "pw").evaluate(EMPTY));
  second.evaluate(EMPTY);
  expect(() => second.evaluate(response)).toThrow("does not answer the challenge");
  expect(() => client.evaluate(Buffer.from(`rspauth=${"0".repeat(32)}`))).toThrow("impostor");
});

test("a changed response is refused with ERR_AUTHENTICATION, or still proves the same user", async () => {
  await fc.assert(
    fc.property(fc.nat(300), fc.nat(8), fc.uint8Array({ maxLength: 6 }), (at, cut, inserted) => {
      const server = serverOf("ada", "pw");
      const response = clientOf("ada", "pw").evaluate(server.evaluate(EMPTY));
      try {
        server.evaluate(Buffer.concat([response.subarray(0, at), inserted, response.subarray(at + cut)]));
      } catch (error) {
        return error.code === "ERR_AUTHENTICATION" && server.user === undefined;
      }
      return server.user === "ada";
    }),
    { numRuns: 500 },
  );
});
