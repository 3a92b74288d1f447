import { SignJWT } from "jose";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { startIdentityProvider } from "../../../../test/support/security/identity-provider.ts";
import { realHost } from "../../../host/real/host.ts";
import { clientLoginOf } from "./client-properties.ts";
import { SignedTokenValidator } from "./signed-token.ts";
import { unsecuredToken } from "./unsecured-token.ts";

const provider = await startIdentityProvider();
afterAll(() => provider.close());

const real = realHost({ logLevel: "silent" });
let skippedMs = 0;
const clock = {
  wallMs: () => real.clock.wallMs() + skippedMs,
  monotonicMs: () => real.clock.monotonicMs() + skippedMs,
};
const host = { ...real, clock };

async function start(settings = {}, path = "/keys") {
  skippedMs = 0;
  const validator = await SignedTokenValidator.start(host, host.log, {
    keySet: { key: "the.url", url: provider.url + path, timeoutMs: 60_000, backoffMs: 1, retryMsMax: 60_000 },
    refreshMs: 3_600_000,
    audiences: ["other", "kafka"],
    issuer: "provider",
    clockSkewSeconds: 30,
    userClaim: "sub",
    scopeClaim: "scope",
    ...settings,
  });
  onTestFinished(() => validator.close());
  provider.requests.length = 0;
  return validator;
}

test("accepts only a current token that the provider signed for this audience", async () => {
  const validator = await start();
  const reason = async (token) => (await validator.validate(await token))["reason"];
  const now = Math.floor(Date.now() / 1000);
  const claims = { sub: "alice", iss: "provider", aud: "kafka", iat: now, exp: now + 600 };
  const good = await provider.sign(claims);
  expect(await validator.validate(good)).toEqual({ kind: "valid", user: "alice", expiresWallMs: (now + 630) * 1000 });
  expect(await reason(provider.sign({ ...claims, exp: now - 31 }))).toBe("the token has expired");
  for (const [claim, value] of [
    ["aud", "x"],
    ["iss", "x"],
    ["exp", undefined],
    ["nbf", now + 600],
    ["sub", 1],
    ["scope", 1],
  ])
    expect(await reason(provider.sign({ ...claims, [claim]: value }))).toContain(` ${claim} claim`);
  const [header, , signature] = good.split(".");
  const body = Buffer.from(JSON.stringify({ ...claims, sub: "root" })).toString("base64url");
  expect(await reason(`${header}.${body}.${signature}`)).toBe("the token's signature is wrong");
  expect(await reason(unsecuredToken(Date.now(), { claims, lifetimeSeconds: 60 }))).toContain("not signed");
  expect(await reason(new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).sign(Buffer.alloc(32)))).toContain(
    "not signed",
  );
  expect(await reason("a.b.c")).toBe("the token is not a valid signed JWT");
  expect(await (await start({ audiences: [] })).validate(good)).toMatchObject({ kind: "invalid" });
});

test("an unknown key reloads the key set at most every ten seconds, and a failed reload keeps the last keys", async () => {
  const validator = await start();
  const old = await provider.sign({ sub: "alice" });
  await provider.rotate();
  const token = await provider.sign({ sub: "alice" });
  const kinds = (...tokens) => Promise.all(tokens.map(async (one) => (await validator.validate(one)).kind));
  provider.failures.push(404);
  expect(await kinds(token, token, old)).toEqual(["invalid", "invalid", "valid"]);
  expect(await kinds(token)).toEqual(["invalid"]);
  expect(provider.requests).toHaveLength(1);
  skippedMs += 10_000;
  expect(await kinds(token)).toEqual(["valid"]);
  expect(await kinds(old)).toEqual(["invalid"]);
});

test("the start retries a provider's passing failure, and fails on a lasting one", async () => {
  provider.failures.push(503, 429);
  await start();
  await expect(start({}, "/elsewhere")).rejects.toThrow("cannot use the.url: HTTP status 401");
  provider.failures.push(200);
  await expect(start()).rejects.toThrow("expected a JSON Web Key Set");
});

test("a login gets its token with the client's secret, and reuses it until the refresh is due", async () => {
  const validator = await start();
  const userWith = async (secret) => {
    const properties = {
      "sasl.mechanism": "OAUTHBEARER",
      "sasl.oauthbearer.token.endpoint.url": `${provider.url}/token`,
      "sasl.jaas.config":
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule " +
        `required clientId=app clientSecret=${secret};`,
    };
    const { login } = await clientLoginOf(host, new Map(Object.entries(properties)));
    return async () => {
      let sent = "";
      await login(async (message) => ((sent = message.toString()), Buffer.alloc(0)));
      return (await validator.validate(/Bearer ([\w.-]+)/.exec(sent)[1]))["user"];
    };
  };
  const user = await userWith("secret");
  expect([...(await Promise.all([user(), user()])), await user()]).toEqual(["app", "app", "app"]);
  expect(provider.requests).toEqual(["/token"]);
  skippedMs += 3_100_000;
  provider.failures.push(400);
  expect(await user()).toBe("app");
  expect(provider.requests).toEqual(["/token", "/token"]);
  await expect((await userWith("wrong"))()).rejects.toThrow(
    "cannot use sasl.oauthbearer.token.endpoint.url: HTTP status 401",
  );
});

test.each([
  ["false", "a b+é*"],
  ["true", "a+b%2B%C3%A9*"],
])("with sasl.oauthbearer.header.urlencode=%s the provider gets the client id %s", async (urlencode, id) => {
  const properties = {
    "sasl.mechanism": "OAUTHBEARER",
    "sasl.oauthbearer.token.endpoint.url": `${provider.url}/token`,
    "sasl.oauthbearer.header.urlencode": urlencode,
    "sasl.jaas.config":
      "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule " +
      `required clientId="a b+é*" clientSecret=secret;`,
  };
  const { login } = await clientLoginOf(host, new Map(Object.entries(properties)));
  let sent = "";
  await login(async (message) => ((sent = message.toString()), Buffer.alloc(0)));
  expect(JSON.parse(Buffer.from(sent.split(".")[1], "base64url").toString()).sub).toBe(id);
});

test("can start while the provider is down, and refuses tokens until it has the keys", async () => {
  provider.failures.push(404);
  const validator = await start({ startsWithoutKeys: true });
  const token = await provider.sign({ sub: "alice" });
  expect(await validator.validate(token)).toEqual({ kind: "invalid", reason: "the key set has no key for the token" });
  skippedMs = 10_000;
  expect(await validator.validate(token)).toMatchObject({ kind: "valid", user: "alice" });
});
