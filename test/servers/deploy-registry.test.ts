import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["curl", JLINK]);
if (missing !== undefined) reportSkipped(`deploying a schema registry: it needs ${missing}`);

const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM };

async function curl(site: Deployment, url: string, ...more: readonly string[]): Promise<string> {
  const [program, ...args] = site.network.admin("curl", "-s", "--noproxy", "*", url, ...more);
  return (await run(program, args, { cwd: site.path })).stdout;
}

const kinds = ({ steps }: { steps: { kind: string }[] }): string[] => steps.map(({ kind }) => kind);
const body = (schema: string): string[] => ["-d", JSON.stringify({ schema })];

describe.runIf(missing === undefined)("a cluster with registry: true", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const request = (address: string, path: string, ...more: readonly string[]): Promise<string> =>
    curl(deployment(), `http://${address}:8081${path}`, ...more);

  async function expectSubjects(...subjects: readonly string[]): Promise<void> {
    for (const address of ADDRESSES) expect(await request(address, "/subjects")).toBe(JSON.stringify(subjects));
  }

  test("has one on each host", async () => {
    const site = deployment();
    await site.init();
    site.edit((file) => (file.registry = true));
    expect(await site.succeed("deploy", "--yes")).toContain(`http://${ADDRESSES[0]}:8081`);
    expect(await request(ADDRESSES[0], "/subjects/a/versions", ...body('"int"'))).toContain('{"id":1,"version":1,');
    await expectSubjects("a");
    await site.expectNoChange();
  });

  test("shows one that is down in status, doctor and logs, and starts it again", async () => {
    const site = deployment();
    await site.server(2).succeed("systemctl stop odradek-registry");
    expect(await site.status()).toMatchObject({
      healthy: true,
      registries: [{ up: true, error: null }, { id: 2, address: `${ADDRESSES[1]}:8081`, up: false }, { up: true }],
    });
    const { findings } = JSON.parse((await site.odradek("doctor", "-f", "cluster.yaml", "--json")).stdout);
    expect(findings.filter(({ check }: { check: string }) => check === "registry")).toMatchObject([
      { code: "registry-down", message: expect.stringContaining(ADDRESSES[1]) },
    ]);
    expect(await site.succeed("logs", "-f", "cluster.yaml", "2")).toContain("registry http");
    expect(await site.deploy()).toMatchObject({ steps: [{ kind: "registry", nodes: [{ id: 2 }] }] });
  });

  test("keeps them through a change to Apache's engine", async () => {
    const site = deployment();
    const [tarball] = await Promise.all([writeApacheTarball(site.path), installJava(site.network.servers)]);
    site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    expect(kinds(await site.deploy())).toEqual([
      "stage-registry",
      "registry-unit",
      "stage",
      "roll",
      "check",
      "registry",
    ]);
    // At no time did its unit name a program that was gone.
    expect(await site.server(1).succeed("journalctl -u odradek-registry")).not.toContain("203/EXEC");
    expect(await request(ADDRESSES[1], "/subjects/b/versions", ...body('"long"'))).toContain('{"id":2,"version":1,');
    await expectSubjects("a", "b");
    await site.expectNoChange();
  });

  test("keeps them on the way back, and removes them with the line", async () => {
    const site = deployment();
    site.edit((file) => Object.assign(file, { engine: "odradek", tarball: undefined, environment: undefined }));
    await site.deploy();
    await expectSubjects("a", "b");
    await site.server(1).succeed("test ! -e /opt/kafka/.registry");
    site.edit((file) => (file.registry = false));
    expect(kinds(await site.deploy())).toEqual(["remove-registry"]);
    expect(await request(ADDRESSES[0], "/subjects")).toBe("");
  });
});

describe.runIf(missing === undefined)("a secured Kafka 4 with registry: true", () => {
  const [address] = ADDRESSES;
  const deployment = Deployment.forSuite([address]);

  test("has one with TLS and logins, which destroy removes", async () => {
    const site = deployment();
    await site.init("--secure");
    const [tarball] = await Promise.all([writeApacheTarball(site.path, "4.4.0"), installJava(site.network.servers)]);
    const engine = { engine: "apache", tarball, kraft: true, environment: { kafka: SMALL_JVM, controller: SMALL_JVM } };
    site.edit((file) => Object.assign(file, engine, { hosts: [{ id: 1, address }], registry: true }));
    const { clientFiles } = await site.deploy();
    const { sasl } = JSON.parse(readFileSync(resolve(site.path, clientFiles.kafkajs), "utf8"));
    const register = (...more: readonly string[]): Promise<string> =>
      curl(site, `https://${address}:8081/subjects/a/versions`, "--cacert", clientFiles.ca, ...body('"int"'), ...more);
    expect(await register()).toContain('"error_code":401');
    expect(await register("-u", `${sasl.username}:${sasl.password}`)).toContain('{"id":1,"version":1,');
    await site.expectNoChange();
    await site.succeed("destroy", "--yes", "--data");
    await site.server(1).succeed("test ! -e /opt/kafka");
  });
});
