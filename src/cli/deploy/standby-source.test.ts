import { mkdirSync, writeFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { specOf } from "../../../test/support/deploy/surveys.ts";
import { temporaryDirectory } from "../../../test/support/harness/processes.ts";
import { loadClusterFile } from "../../run/deploy/cluster-file/load.ts";
import { sourceLoginDirectory } from "../../run/deploy/layout.ts";
import { saveState } from "../../run/deploy/saved-state/file.ts";
import { newVault, writeVault } from "../../run/deploy/security/vault.ts";
import { LOGIN_FILE, type LoginFiles } from "../../run/deploy/standby-service/source.ts";
import { realHost } from "../../host/real/host.ts";
import { decodeClientFile } from "../connection/client-file.ts";
import { sourceTarget } from "../standby/source.ts";
import { readFollowedSource } from "./standby-source.ts";

const host = realHost({ logLevel: "silent" });
const directory = temporaryDirectory();
afterAll(() => directory.remove());

function write(name: string, content: string | Buffer): string {
  writeFileSync(`${directory.path}/${name}`, content);
  return `${directory.path}/${name}`;
}

function standbyOf(source: object) {
  const spec = specOf("1=b", `standby: ${JSON.stringify({ host: 1, directory: "/mnt/standby", ...source })}`);
  return { ...spec, paths: { ...spec.paths, install: directory.path } };
}

const read = (source: object, installed: LoginFiles = new Map()) =>
  readFollowedSource(host, standbyOf(source), installed);

test("a secured cluster's files give a login for its brokers and ZooKeeper, without the authority's key", async () => {
  const from = write("a.yaml", "hosts: [a1]\nsecurity: true\npaths.chroot: /kafka\n");
  await expect(read({ from })).rejects.toThrow("has no passwords");
  const [spec, vault] = [await loadClusterFile(host.disk, from), await newVault(Date.now())];
  writeVault(spec, vault);
  saveState(spec, { hosts: [], securedLater: { securePort: 9093 } });
  const derived = await read({ from });
  expect(derived).toMatchObject({ bootstrap: "a1:9093", zookeeper: "a1:2181/kafka" });
  expect([...derived.files.values()].join()).not.toContain(vault.secrets.authority.key);
  expect(await read({ from }, derived.files)).toEqual(derived);

  const copied = await read({ fromCommandConfig: `${directory.path}/a-secrets/admin.properties`, fromZookeeper: "a1" });
  const login = sourceLoginDirectory(standbyOf({ from }));
  mkdirSync(login, { recursive: true });
  for (const { files, ...addresses } of [derived, copied]) {
    for (const [name, content] of files) writeFileSync(`${login}/${name}`, content);
    const io = { host, out: expect.unreachable, err: expect.unreachable };
    const { security, zookeeperSecurity } = await sourceTarget(
      { ...addresses, commandConfig: `${login}/${LOGIN_FILE}` },
      io,
    );
    expect(security?.sasl).toBeDefined();
    expect(zookeeperSecurity?.tls?.credentials.identity).toBeDefined();
  }
});

test("a client's binary store and an unusual password arrive unchanged", async () => {
  const [store, password] = [Buffer.of(0xfe, 0xed, 0, 0xff), "a\\b=ü\t#c"];
  const lines = ["bootstrap.servers=a1", `ssl.keystore.location=${write("store", store)}`, `sasl.password=${password}`];
  const { bootstrap, files } = await read({ fromCommandConfig: write("client.properties", lines.join("\n")) });
  expect(bootstrap).toBe("a1:9092");
  expect(files.get("ssl.keystore.location")).toEqual(store);
  expect(decodeClientFile(files.get(LOGIN_FILE)!, LOGIN_FILE).get("sasl.password")?.value).toBe(password);
});
