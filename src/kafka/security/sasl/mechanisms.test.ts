import { pbkdf2Sync } from "node:crypto";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { errorCode } from "../../../lib/error.ts";
import { oauthBearerLogin, oauthBearerServer } from "./oauthbearer.ts";
import { plainLogin, plainServer } from "./plain.ts";
import { refreshTime } from "./provider-tokens.ts";
import { credentialOf, decodeCredential, encodeCredential } from "./scram-credential.ts";
import { scramLogin, scramServer } from "./scram.ts";
import { unsecuredToken, unsecuredValidator } from "./unsecured-token.ts";

const NOW_MS = 1_800_000_000_000;
const USER = "al,i=ce é";
const random = { below: () => 0, bytes: (length) => Buffer.alloc(length, 7) };
const salt = Buffer.from("W22ZaJ0SNY7soEsUEjb6gQ==", "base64");
const saltedPassword = pbkdf2Sync("pencil", salt, 4096, 32, "sha256");
const credential = credentialOf("SCRAM-SHA-256", { salt, iterations: 4096, saltedPassword });
const validation = { userClaim: "sub", scopeClaim: "scope", requiredScopes: ["kafka"], clockSkewMs: 0 };

function hostCounting(derivations = []) {
  const run = async (program, input) => (derivations.push(input), program.run(input));
  return { random, threads: { run } };
}

function token(claims = {}, issuedMs = NOW_MS) {
  return unsecuredToken(issuedMs, { claims: { sub: USER, scope: "a kafka", ...claims }, lifetimeSeconds: 60 });
}

const servers = {
  plain: () => plainServer((user) => (user === USER ? "pencil" : undefined)),
  scram: () => scramServer("SCRAM-SHA-256", (user) => (user === USER ? credential : undefined), random),
  oauth: () => oauthBearerServer(unsecuredValidator({ wallMs: () => NOW_MS, monotonicMs: () => 0 }, validation)),
};
const logins = {
  plain: plainLogin(USER, "pencil"),
  scram: scramLogin(hostCounting(), "SCRAM-SHA-256", USER, "pencil"),
  oauth: oauthBearerLogin(() => token(), new Map([["trace", "1"]])),
};

/** Returns the server's last step. `change` may alter each of the client's messages. */
async function exchange(login, server, change = (message, _index) => message) {
  const steps = [];
  await login(async (message) => {
    steps.push(await server(change(message, steps.length)));
    if (steps.at(-1).kind === "failed") throw Object.assign(new Error(), { code: "SASL_AUTHENTICATION_FAILED" });
    return steps.at(-1).token;
  }).catch((error) => expect(errorCode(error)).toBe("SASL_AUTHENTICATION_FAILED"));
  return steps.at(-1);
}

describe.each(Object.keys(servers))("%s", (name) => {
  test("authenticates a user whose name needs escapes", async () => {
    expect(await exchange(logins[name], servers[name]())).toMatchObject({ kind: "authenticated", user: USER });
  });

  test("answers any damaged message without throwing, and without quoting it", async () => {
    const pieces = fc.array(fc.constantFrom(",", "=", "\0", "\u0001", "a=", "p=", ".", "é", " ", "hunter2"));
    await fc.assert(
      fc.property(fc.nat(1), fc.nat(300), fc.nat(8), pieces, async (which, at, removed, added) => {
        const step = await exchange(logins[name], servers[name](), (message, index) => {
          const cut = at % message.length;
          const parts = [message.subarray(0, cut), Buffer.from(added.join("")), message.subarray(cut + removed)];
          return index === which ? Buffer.concat(parts) : message;
        });
        expect(`${step.reason} ${step.message}`).not.toMatch(/hunter2|pencil/);
        if (step.kind === "authenticated" && name !== "oauth") expect(step.user).toBe(USER);
      }),
    );
  });
});

test.each([
  ["plain", plainLogin(USER, "pen"), "wrong password"],
  ["plain", plainLogin("bob", "pencil"), "unknown user"],
  ["scram", scramLogin(hostCounting(), "SCRAM-SHA-256", USER, "pen"), "wrong password"],
  ["scram", scramLogin(hostCounting(), "SCRAM-SHA-256", "bob", "pencil"), "the user has no SCRAM-SHA-256 credential"],
  ["oauth", oauthBearerLogin(() => token({}, NOW_MS - 60_000), new Map()), "the token has expired"],
  ["oauth", oauthBearerLogin(() => token({}, NOW_MS + 1000), new Map()), "the token was issued in the future"],
  ["oauth", oauthBearerLogin(() => token({ scope: ["a"] }), new Map()), "the token lacks a required scope"],
  ["oauth", oauthBearerLogin(() => token({ sub: " " }), new Map()), "the token names no user in its sub claim"],
])("%s refuses case %#", async (name, login, reason) => {
  expect(await exchange(login, servers[name]())).toMatchObject({ kind: "failed", reason });
});

test.each([
  ["plain", `root\0${USER}\0pencil`, "another user"],
  ["scram", "n,a=root,n=alice,r=abc", "another user"],
  ["scram", "n,,n=alice,r=abc,tokenauth=true", "delegation tokens are not supported"],
  ["oauth", `n,a=root,\u0001auth=Bearer ${token()}\u0001\u0001`, "another user"],
])("%s refuses the message of case %#", async (name, message, reason) => {
  expect((await servers[name]()(Buffer.from(message))).reason).toContain(reason);
});

test("a SCRAM proof is worthless in another exchange", async () => {
  const recorded = [];
  await exchange(logins.scram, servers.scram(), (message) => (recorded.push(message), message));
  const server = scramServer("SCRAM-SHA-256", () => credential, { ...random, bytes: (n) => Buffer.alloc(n, 8) });
  expect(await server(recorded[0])).toMatchObject({ kind: "challenge" });
  expect(await server(recorded[1])).toMatchObject({ kind: "failed" });
});

test("a SCRAM client derives its key once, and refuses a server that lacks the credential or asks too much", async () => {
  const derivations = [];
  const login = scramLogin(hostCounting(derivations), "SCRAM-SHA-256", USER, "pencil");
  const against = (change) => {
    const server = servers.scram();
    return login(async (message) => Buffer.from(change((await server(message)).token.toString())));
  };
  await Promise.all([against(String), against(String)]);
  expect(derivations).toHaveLength(1);
  await expect(against((text) => text.replace(/^v=..../, "v=AAAA"))).rejects.toThrow("did not prove");
  await expect(against((text) => text.replace("i=4096", "i=1"))).rejects.toThrow("asks for 1 iterations");
  await expect(against((text) => text.replace("i=4096", "i=999999999"))).rejects.toThrow("expected 4096 to");
  await expect(against((text) => text.replace("r=", "r=x"))).rejects.toThrow("malformed");
});

test("a stored credential has Kafka's form, and a malformed one is none", () => {
  const text = encodeCredential(credential);
  expect(text).toMatch(/^salt=W22ZaJ0SNY7soEsUEjb6gQ==,stored_key=[^,]{44},server_key=[^,]{44},iterations=4096$/);
  expect(decodeCredential(text)).toEqual(credential);
  for (const bad of ["", "password=x", text.replace("salt=", "salt=!"), `${text}x`])
    expect(decodeCredential(bad)).toBeUndefined();
});

test("a token is refreshed within its window, and before the buffer if its life is long enough", () => {
  const policy = { windowFactor: 0.8, windowJitter: 0.1, minPeriodMs: 60, bufferMs: 300 };
  expect([10_000, 1000, 100].map((expires) => Math.round(refreshTime(policy, 0, expires, 0.5)))).toEqual([
    8500, 700, 85,
  ]);
});
