import { describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement();
if (missing !== undefined) reportSkipped(`another cluster on a server's ports: it needs ${missing}`);

const [ADDRESS] = ADDRESSES;
const ODRADEK = "/opt/kafka/bin/odradek";
const STRANGER = "--dir /srv/stranger";
const OTHER_CLUSTER = /another\s+cluster\s+responds/;

describe.runIf(missing === undefined)("with another cluster on the ports of a cluster file's server", () => {
  const deployment = Deployment.forSuite([ADDRESS]);

  test("the file's own cluster is backed up, and then stopped", async () => {
    const site = deployment();
    await site.init("--hosts", ADDRESS);
    await site.deploy();
    await site.server(1).succeed(`${ODRADEK} topics create own`);
    await site.succeed("backup", "saved", "-f", "cluster.yaml");
    const up = `up --detach ${STRANGER} --nodes 1 --no-console --host 0.0.0.0 --advertise ${ADDRESS} --topic theirs`;
    await site
      .server(1)
      .succeed(`systemctl stop kafka zookeeper; systemd-run --wait --property KillMode=none ${ODRADEK} ${up}`);
  });

  test.each([
    ["status", 1],
    ["doctor", 1],
    ["backup other", 1],
    ["restore saved", 1],
    ["retention confirm theirs --yes", 1],
    ["standby status sb", 1],
    ["deploy --yes", 1],
    ["restart", 1],
    ["recover --plan", 0],
    ["destroy --plan", 0],
  ])("odradek %s reports it, and leaves it unchanged", async (line, code) => {
    const site = deployment();
    const ended = await site.odradek(...line.split(" "), "--file", "cluster.yaml");
    expect([ended.code, ended.stdout + ended.stderr]).toEqual([code, expect.stringMatching(OTHER_CLUSTER)]);
    expect(await site.server(1).succeed(`${ODRADEK} topics list ${STRANGER}`)).toBe("theirs\n");
  });

  test("a cluster that is destroyed and deployed again is accepted with its new id", async () => {
    const site = deployment();
    await site.server(1).succeed(`${ODRADEK} down ${STRANGER}`);
    await site.succeed("destroy", "--data", "--yes");
    await site.deploy();
    await site.succeed("restore", "saved", "-f", "cluster.yaml");
    expect(await site.server(1).succeed(`${ODRADEK} topics list`)).toBe("own\n");
  });
});
