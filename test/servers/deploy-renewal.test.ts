import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { createSecrets, issueIdentity } from "../../src/run/node/security/credentials.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { earlierClock } from "../support/security/earlier-clock.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`renewing certificates on bare servers: it needs ${missing}`);

const KCAT = "kcat -F cluster-secrets/admin.librdkafka.properties -t orders";
const daysAgo = (days: number): number => Date.now() - days * 86_400_000;
const secrets = await createSecrets(daysAgo(3629));

describe.runIf(missing === undefined)("a deployed cluster whose certificates expire", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const vault = (name = ""): string => join(deployment().path, "cluster-secrets", name);
  const notices = async () => (await deployment().status()).expiringCertificates ?? [];
  let records = "";

  /** Runs the commands in the advice for the certificate that expires first. */
  async function followAdvice(expected: RegExp, noticesLeft: number): Promise<void> {
    const site = deployment();
    const [{ message, fix }] = await notices();
    expect(message).toMatch(expected);
    for (const [, command] of fix.matchAll(/"(odradek [^"]+)"/g)) await site.shell(`${command} --yes`);
    expect(await notices()).toHaveLength(noticesLeft);
    records += "record\n";
    expect(await site.shell(`echo record | ${KCAT} -P -X acks=all; ${KCAT} -C -e -q`)).toBe(records);
  }

  test("warns in status and in both services' logs", async () => {
    const site = deployment();
    await site.init("--secure");
    mkdirSync(vault());
    writeFileSync(vault("secrets.json"), JSON.stringify(secrets));
    await site.shell(`NODE_OPTIONS='${earlierClock(814)}' odradek deploy --yes`);
    await site.shell("odradek topics create orders --partitions 1 --command-config cluster-secrets/admin.properties");
    const warning = /CN=odradek .* expires in 10 days[^]*authority .* expires in 20 days[^]*--rotate-secrets/;
    expect(await site.succeed("status", "-f", "cluster.yaml")).toMatch(warning);
    for (const unit of ["kafka", "zookeeper"])
      expect(await site.server(1).succeed(`journalctl --no-pager -u ${unit}`)).toMatch(warning);
  });

  test("renews the nodes' certificates as advised", () => followAdvice(/certificate CN=odradek of .*:9092/, 1));

  test("renews the administrator's certificate as advised", async () => {
    const { key, certificate } = await issueIdentity(secrets, [], daysAgo(814));
    writeFileSync(vault("admin.zookeeper.pem"), key + certificate);
    await followAdvice(/CN=odradek of \S*admin.zookeeper.pem/, 1);
  });

  test("replaces the authority as advised", () => followAdvice(/certificate authority/, 0));
});
