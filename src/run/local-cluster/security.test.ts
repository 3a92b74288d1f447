// @isolated
import fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../../../test/support/harness/processes.ts";
import { TestAuthority } from "../../../test/support/security/certificates.ts";
import { existingCluster, openCluster } from "./cluster-directory.ts";
import { freshen } from "./fresh.ts";
import { refreshCredentials } from "./security.ts";

const DAY_MS = 24 * 60 * 60 * 1000;

function newDirectory(): string {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  return join(directory.path, "cluster");
}

async function secureCluster() {
  const directory = newDirectory();
  const cluster = await openCluster(directory, { nodes: 1, secure: true });
  const setup = await refreshCredentials(cluster);
  const read = (name: string): string => fs.readFileSync(join(directory, name), "utf8");
  return { directory, cluster, secrets: setup!.secrets, read };
}

test("only the owner can read a file with a key or a password, and the config files hold none", async () => {
  const { directory, secrets, read } = await secureCluster();
  const words = [secrets.adminPassword, secrets.brokerPassword, secrets.encoderSecret, "PRIVATE KEY"];
  const secret = fs
    .readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => fs.statSync(join(directory, name)).isFile() && words.some((word) => read(name).includes(word)));
  expect(Object.fromEntries(secret.map((name) => [name, fs.statSync(join(directory, name)).mode & 0o777]))).toEqual({
    "odradek.secrets.json": 0o600,
    "clients/admin.properties": 0o600,
    "clients/admin.application.properties": 0o600,
    "clients/admin.librdkafka.properties": 0o600,
    "clients/admin.kafkajs.json": 0o600,
    "clients/admin.zookeeper.pem": 0o600,
    "node-1/security/node.pem": 0o600,
    "node-1/security/secrets.properties": 0o600,
  });
});

test("a directory stays secure or plain, also through fresh", async () => {
  const { directory } = await secureCluster();
  await freshen(join(directory, "node-1"));
  expect(await openCluster(directory, {})).toMatchObject({ isSecure: true, warnings: [] });
  await expect(openCluster(directory, { secure: false })).rejects.toThrow("cannot be turned off");
  fs.appendFileSync(join(directory, "node-1/config/server.properties"), "odradek.metrics.port=9500\n");
  expect((await existingCluster(directory)).warnings).toEqual([expect.stringContaining("needs no credentials")]);

  const plain = newDirectory();
  await openCluster(plain, { nodes: 1 });
  await expect(openCluster(plain, { secure: true })).rejects.toThrow("created without --secure");
  await expect(openCluster(newDirectory(), { secure: true, metricsPort: 9500 })).rejects.toThrow("--metrics-port");
  await expect(openCluster(`${newDirectory()}:1`, { secure: true })).rejects.toThrow("cannot contain :");
});

test("a start renews a certificate only if it expires soon or lacks a name", async () => {
  const { directory, cluster, read } = await secureCluster();
  const certificates = () => [read("node-1/security/node.pem"), read("clients/admin.zookeeper.pem")];
  const first = certificates();
  await refreshCredentials(cluster, Date.now() + 700 * DAY_MS);
  expect(certificates()).toEqual(first);

  const edit = "advertised.listeners=SASL_SSL://127.0.0.9:9092\n";
  fs.appendFileSync(join(directory, "node-1/config/server.properties"), edit);
  await refreshCredentials(await existingCluster(directory));
  const second = certificates();
  expect(second.map((text, at) => text === first[at])).toEqual([false, true]);
  expect(read("clients/admin.properties")).toContain("bootstrap.servers=127.0.0.9:9092\n");

  await refreshCredentials(cluster, Date.now() + 800 * DAY_MS);
  expect(certificates().map((text, at) => text === second[at])).toEqual([false, false]);
});

test("a start renews the authority in its last 30 days, and keeps its key and the user's own authorities", async () => {
  const { directory, cluster, secrets, read } = await secureCluster();
  const added = (await TestAuthority.create()).root.certificate;
  fs.appendFileSync(join(directory, "node-1/security/ca.pem"), added);
  const authorityOn = async (day: number) =>
    (await refreshCredentials(cluster, Date.now() + day * DAY_MS))!.secrets.authority;
  expect(await authorityOn(3600)).toEqual(secrets.authority);
  const { key, certificate } = await authorityOn(3630);
  expect([key === secrets.authority.key, certificate === secrets.authority.certificate]).toEqual([true, false]);
  expect(await authorityOn(7000)).toEqual({ key, certificate });
  expect([read("clients/ca.pem"), read("node-1/security/ca.pem")]).toEqual([certificate, certificate + added]);
});

test("a moved directory and damaged secrets are explained", async () => {
  const { directory, cluster, secrets } = await secureCluster();
  fs.writeFileSync(join(directory, "odradek.secrets.json"), secrets.adminPassword);
  const error = await refreshCredentials(cluster).catch(String);
  expect(error).toContain("is damaged");
  expect(error).not.toContain(secrets.adminPassword);
  fs.renameSync(directory, `${directory}-moved`);
  await expect(existingCluster(`${directory}-moved`)).rejects.toThrow("copied or moved from");
});
