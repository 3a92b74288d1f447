import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { brokerSettings, memberSettings } from "../node-files/settings.ts";
import { planJson, planLines } from "../plan/describe.ts";
import { planDeploy } from "../plan/plan.ts";
import { updatesOf } from "../plan/steps.ts";
import { checkSecurity } from "../preflight/security.ts";
import { certificateIn, currentIdentity } from "./certificates.ts";
import { secretFiles } from "./secret-files.ts";
import { newVault, readVault, rotatedVault, writeVault } from "./vault.ts";

const NOW = Date.UTC(2030, 0);
const NEAR_EXPIRY = NOW + 800 * 24 * 60 * 60 * 1000;
const secured = (hosts, more = "") => specOf(hosts, `security: true\n${more}`);
const [SECURED, PLAIN] = [secured("1=a 2=b 3=c"), specOf("1=a 2=b 3=c")];
const [vault, otherVault] = await Promise.all([newVault(NOW), newVault(NOW)]);
const issued = await secretFiles(SECURED, surveyOf(SECURED), vault.secrets, NOW);

/** SECURED runs, with the files that it was issued. */
function deployed(spec) {
  const facts = SECURED.nodes.map((node) => {
    const keys = issued.get(node.address).map(({ path, content }) => [path, Buffer.from(content)]);
    return [node.address, { files: new Map([...serverFacts(SECURED, node.address, node).files, ...keys]) }];
  });
  return surveyOf(spec, { running: SECURED, facts: Object.fromEntries(facts) });
}

async function plan(spec, survey, nowMs = NOW) {
  const files = await secretFiles(spec, survey, vault.secrets, nowMs);
  return planDeploy({ spec, units: UNITS, release: RELEASE, secretFiles: files }, survey);
}

const keysIn = ({ files }) => files.map(({ file }) => file).filter(({ path }) => path.endsWith("/node.pem"));
const codes = (...args) => checkSecurity(...args).map(({ code }) => code);

test("each service gets a key of its own, and none the authority's", () => {
  const files = [...issued.values()].flat();
  expect(new Set(files.filter(({ path }) => path.endsWith("node.pem")).map(({ content }) => content)).size).toBe(6);
  for (const { content, mode, service } of files) {
    expect(content).not.toContain(vault.secrets.authority.key.split("\n")[2]);
    if (content.includes("PRIVATE KEY")) expect(mode).toBe(0o600);
    if (service === "zookeeper") expect(content).not.toContain(vault.secrets.adminPassword);
  }
});

test("a second deployment changes nothing", async () => {
  expect(await plan(SECURED, deployed(SECURED))).toEqual([]);
  expect(codes(SECURED, deployed(SECURED), vault, NOW)).toEqual([]);
});

test("certificates near expiry are renewed in a roll, whose plan shows no secret", async () => {
  expect(codes(SECURED, deployed(SECURED), vault, NEAR_EXPIRY)).toEqual(Array(3).fill("certificate-expiry"));
  const steps = await plan(SECURED, deployed(SECURED), NEAR_EXPIRY);
  expect(steps.map(({ kind }) => kind)).toEqual(["record", "roll", "check"]);
  expect(updatesOf(steps).map((update) => keysIn(update).length)).toEqual([2, 2, 2]);
  expect(JSON.stringify([planLines(steps), planJson(steps)])).not.toMatch(/BEGIN|[\da-f]{48}/);
});

test.each([
  ["1=a 2=b 3=c 4=d", 1],
  ["1=a 2=b 3=d", 2],
])("only the new server of %s gets certificates", async (hosts, count) => {
  const spec = secured(hosts);
  const keys = updatesOf(await plan(spec, deployed(spec))).flatMap(keysIn);
  expect(keys.map(({ content }) => certificateIn(content).subjectAltName)).toEqual(Array(count).fill("DNS:d"));
});

test("a certificate names the advertised host, and what its address resolves to", async () => {
  const spec = secured("1=a", "settings: { advertised.listeners: 'SASL_SSL://public:9092' }");
  const survey = surveyOf(spec, { facts: { a: { resolved: new Map([["a", ["10.0.0.1"]]]) } } });
  const keys = updatesOf(await plan(spec, survey)).flatMap(keysIn);
  expect(keys.map(({ content }) => certificateIn(content).subjectAltName)).toEqual([
    "DNS:a, IP Address:10.0.0.1",
    "DNS:a, IP Address:10.0.0.1, DNS:public",
  ]);
});

test("a certificate is kept for every kind of host, unless it is damaged or another authority's", async () => {
  const hosts = ["Kafka_1.Example.com", "kafka.example.com.", "10.0.0.1", "2001:DB8:0::1"];
  const first = await currentIdentity(vault.secrets, undefined, hosts, NOW);
  const file = Buffer.from(first.key + first.certificate);
  expect(await currentIdentity(vault.secrets, file, hosts, NOW)).toEqual(first);
  expect(await currentIdentity(vault.secrets, file.subarray(99), hosts, NOW)).not.toEqual(first);
  expect(await currentIdentity(otherVault.secrets, file, hosts, NOW)).not.toEqual(first);
});

test("a secured cluster needs its own authority", () => {
  expect(codes(SECURED, surveyOf(SECURED), undefined, NOW)).toEqual([]);
  expect(codes(SECURED, deployed(SECURED), undefined, NOW)).toEqual(["secrets-missing"]);
  expect(codes(SECURED, deployed(SECURED), otherVault, NOW)).toEqual(["other-authority"]);
});

test("TLS takes the place of plaintext only while the cluster is stopped, and security is never turned off", () => {
  const stopped = (running, spec) => {
    const { units } = serverFacts(running, "a");
    return surveyOf(spec, { running, facts: { a: { units }, b: { units }, c: { units } } });
  };
  expect(codes(SECURED, surveyOf(SECURED, { running: PLAIN }), undefined, NOW)).toEqual(["security-change"]);
  expect(codes(SECURED, stopped(PLAIN, SECURED), undefined, NOW)).toEqual([]);
  expect(codes(PLAIN, stopped(SECURED, PLAIN), undefined, NOW)).toEqual(["security-change"]);
});

test("open znodes are closed even if nothing else changes", async () => {
  const steps = await plan(SECURED, { ...deployed(SECURED), hasOpenZnodes: true });
  expect(planJson(steps)).toEqual([{ kind: "protect" }, { kind: "check" }]);
});

test("a metrics port gets a warning", () => {
  const spec = secured("1=a", "ports: { metrics: 9404 }");
  expect(codes(spec, surveyOf(spec), undefined, NOW)).toEqual(["open-metrics"]);
});

test("the settings leave no plain port, and the file can add super users", () => {
  const spec = secured("1=a", "settings: { super.users: 'User:ops; User:admin' }");
  const [broker, member] = [brokerSettings, memberSettings].map((settings) => settings(spec, spec.nodes[0], []));
  expect(spec.warnings).toEqual([]);
  expect(broker.get("listeners").value).toBe("SASL_SSL://a:9092");
  expect(broker.get("super.users").value).toBe("User:broker;User:admin;User:ops");
  expect([member.has("clientPort"), member.get("secureClientPort").value]).toEqual([false, "2181"]);
});

test.each([
  ["settings: { allow.everyone.if.no.acl.found: true }", "follows from security: true"],
  ["settings: { listener.name.sasl_ssl.ssl.truststore.location: /x }", "follows from security: true"],
  ["settings: { listeners: 'SASL_SSL://:9092,PLAINTEXT://:9093' }", "the only listener is SASL_SSL"],
  ["settings: { sasl.enabled.mechanisms: OAUTHBEARER }", "would accept unsigned tokens"],
  [
    "settings: { sasl.enabled.mechanisms: OAUTHBEARER, listener.name.other.sasl.oauthbearer.jwks.endpoint.url: 'https://idp/keys' }",
    "would accept unsigned tokens",
  ],
  ["zookeeperSettings: { ssl.clientAuth: none }", "follows from security: true"],
])("%s can't undo it", (text, message) => {
  expect(() => secured("1=a", text)).toThrow(message);
});

test("the operator's directory is private, and is read back", async () => {
  const directory = mkdtempSync(join(tmpdir(), "odradek-vault-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const spec = { ...SECURED, file: join(directory, "live.yaml") };
  const path = (name = "") => join(directory, "live-secrets", name);
  const host = { disk: { readFile: (file) => readFile(file) }, clock: { wallMs: () => NOW } };
  expect(await readVault(host, spec)).toBeUndefined();
  writeVault(spec, vault);
  const storedCertificates = [expect.objectContaining({ where: path("admin.zookeeper.pem"), isGenerated: true })];
  expect(await readVault(host, spec)).toEqual({ ...vault, storedCertificates, isNew: false });
  expect(readFileSync(path(".gitignore"), "utf8")).toBe("*\n");
  const readable = ["", ...readdirSync(path())].filter((name) => (statSync(path(name)).mode & 0o077) !== 0);
  expect([".gitignore", "ca.pem"]).toEqual(expect.arrayContaining(readable));
  const [rotated, login] = [await rotatedVault(vault, NOW), () => readFileSync(path("admin.properties"), "utf8")];
  writeVault(spec, rotated, false);
  expect(await readVault(host, spec)).toMatchObject({ secrets: rotated.secrets, previous: rotated.previous });
  expect(readFileSync(path("ca.pem"), "utf8").match(/BEGIN/g)).toHaveLength(2);
  expect(login()).toContain(vault.secrets.adminPassword);
  writeVault(spec, rotated);
  expect(login()).toContain(rotated.secrets.adminPassword);
  writeFileSync(path("secrets.json"), '{ "adminPassword": hunter2 }');
  await expect(readVault(host, spec)).rejects.toThrow(/^(?!.*hunter2).*secrets.json is damaged/);
});
