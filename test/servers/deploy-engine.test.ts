// @tier release
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { serverTarball } from "../support/deploy/server-tarball.ts";
import { IS_FULL } from "../support/harness/iterations.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { Deployment, FATAL_ENVIRONMENT } from "./deployment.ts";
import { Queue } from "./queue.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", JLINK]);
if (missing !== undefined) reportSkipped(`changing the engine of bare servers: it needs ${missing}`);

describe.runIf(missing === undefined)("a cluster that was set up by hand", () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  /** The programs that the two units run on each server. */
  async function programs(): Promise<string[]> {
    const script =
      'for unit in zookeeper kafka; do basename "$(readlink /proc/$(systemctl show -P MainPID $unit)/exe)"; done';
    const found = await Promise.all(deployment().network.servers.map((server) => server.succeed(script)));
    return [...new Set(found.join("").match(/.+/g))];
  }

  test("is adopted with its data, and keeps its programs", async () => {
    const site = deployment();
    const path = await serverTarball();
    await site.setUpByHand((server) =>
      server.succeed("tar -xz -C /opt; mv /opt/odradek-* /opt/kafka", readFileSync(path)),
    );
    await site.startClients();
    await site.init();
    const { steps } = await site.deploy();
    expect(steps.map(({ kind }: { kind: string }) => kind)).toEqual(["roll", "check"]);
    expect(await site.server(1).succeed("stat -c %U /opt/kafka/logs/meta.properties")).toBe("kafka\n");
    await site.expectClientProgress();
  });

  test("changes to Apache Kafka 2.7.1 node by node", async () => {
    const site = deployment();
    const tarball = await writeApacheTarball(site.path);
    const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM };
    site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    expect(await site.odradek("deploy", "--yes")).toMatchObject({ code: 1, stdout: expect.stringContaining("Java 8") });
    await installJava(site.network.servers);
    await new Queue(site).setUp(async () => {
      const refusal = expect.stringContaining("first stop their queue consumers");
      expect(await site.odradek("deploy", "--yes")).toMatchObject({ code: 1, stdout: refusal });
    });
    expect(await site.succeed("deploy", "--yes")).toContain("share groups, which these empty groups");
    expect(await programs()).toEqual(["java"]);
    await site.expectNoChange();
    await site.expectClientProgress();
  });

  test.runIf(IS_FULL)("gets Apache's programs back on a node where the other engine does not start", async () => {
    const site = deployment();
    const revert = site.edit((file) =>
      Object.assign(file, { engine: "odradek", tarball: undefined, environment: FATAL_ENVIRONMENT }),
    );
    const { code, stderr } = await site.odradek("deploy", "--yes");
    expect([code, stderr]).toEqual([1, expect.stringContaining("It was rolled back and is up again")]);
    expect(await programs()).toEqual(["java"]);
    revert();
    await site.expectNoChange();
  });

  test("changes back, with no acknowledged record lost", async () => {
    const site = deployment();
    site.edit((file) => Object.assign(file, { engine: "odradek", tarball: undefined, environment: undefined }));
    await site.deploy();
    expect(await programs()).toEqual(["node"]);
    expect(await site.status()).toMatchObject({ healthy: true });
    await site.expectClientProgress();
    await site.expectNothingLost();
    await new Queue(site).expectKept();
  });
});
