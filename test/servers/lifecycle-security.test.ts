import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { eventually, run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { BOOTSTRAP, GroupConsumer, PARTITIONS, Producer } from "./clients.ts";
import { COMMAND_MS_MAX, Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`turning security on for bare servers: it needs ${missing}`);

const SECURE = BOOTSTRAP.replaceAll(":9092", ":9093");
const AS_ADMIN = ["--command-config", "cluster-secrets/admin.properties"];

describe.runIf(missing === undefined)("security is turned on under clients", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const producers: Producer[] = [];
  let consumer: GroupConsumer;
  afterAll(() => Promise.all([...producers, consumer].map((client) => client?.kill())));

  async function expectProgress(): Promise<void> {
    await producers.at(-1)?.progress();
    for (const producer of producers) await consumer.catchUp(producer);
  }

  function shell(script: string) {
    const [program, ...args] = deployment().network.admin("bash", "-c", script);
    return run(program, args, { timeoutMs: 20_000 });
  }

  const srvr = async (address: string): Promise<string> =>
    (await shell(`exec 3<>/dev/tcp/${address}/2181; printf 'srvr\n\n' >&3; timeout 3 cat <&3`)).stdout;

  test("a plain cluster runs", async () => {
    const site = deployment();
    await site.init();
    await site.deploy();
    await site.succeed("topics", "create", "orders", "--partitions", String(PARTITIONS), "--bootstrap", BOOTSTRAP);
    producers.push(new Producer(site.network, "orders"));
    consumer = new GroupConsumer(site.network, "orders");
    await expectProgress();
  });

  test("it is secured in stages, by a run that is killed and one that goes on", async () => {
    const site = deployment();
    site.edit((file) => (file.security = true));
    const first = site.start("deploy", "--yes");
    const isMoving = () => /Stage: move[^]*Stage: move[^]*: up\n/.test(first.output);
    await eventually("one node has moved to TLS", () => isMoving() || !first.running, COMMAND_MS_MAX);
    if (!first.running) throw new Error(`the deploy has ended:\n${first.output}`);
    await first.stop("SIGKILL");
    await expectProgress();
    const result = await site.deploy();
    expect(result).toMatchObject({ bootstrap: SECURE, plaintext: { port: 9092 } });
    expect(result.steps).toContainEqual({ kind: "protect" });
    await expectProgress();
    await site.expectNoChange();
  });

  test("it says that it is still open, and to whom", async () => {
    const site = deployment();
    expect(await site.status()).toMatchObject({
      healthy: true,
      plaintext: { clients: [{ service: "kafka", clientIds: ["kafkajs", "rdkafka"] }], unread: [] },
    });
    expect(await site.succeed("doctor", "-f", "cluster.yaml")).toContain("The cluster is still open");
    const { findings } = JSON.parse(await site.succeed("deploy", "--close-plaintext", "--plan", "--json"));
    expect(findings).toContainEqual(expect.objectContaining({ code: "plaintext-clients" }));
    expect(await srvr(ADDRESSES[0])).toContain("Mode");
    await site.server(1).succeed("odradek status");
  });

  test("the clients move", async () => {
    const site = deployment();
    const [passwordFile, caFile] = [join(site.path, "password"), join(site.path, "cluster-secrets/ca.pem")];
    writeFileSync(passwordFile, "correct-horse-battery");
    await site.succeed("users", "create", "shop", "--password-file", passwordFile, ...AS_ADMIN);
    const rights = ["--principal", "shop", "--producer", "--consumer", "--topic", "orders", "--group", "readers"];
    await site.succeed("acls", "add", ...rights, ...AS_ADMIN);
    const login = { user: "shop", password: readFileSync(passwordFile, "utf8"), caFile };
    await producers[0]?.expectNothingLost();
    producers.push(new Producer(site.network, "orders", SECURE, login));
    consumer = await consumer.handOver(site.network, "orders", SECURE, login);
    await expectProgress();
    expect(await site.status()).toMatchObject({ plaintext: { clients: [] } });
  });

  test("the plaintext ports are closed, and no record is lost", async () => {
    const site = deployment();
    const result = JSON.parse(await site.succeed("deploy", "--close-plaintext", "--yes", "--json"));
    expect(result).toMatchObject({ bootstrap: SECURE, plaintext: null, findings: [] });
    await expectProgress();
    await site.expectNoChange();
    expect(await site.status()).toMatchObject({ healthy: true, plaintext: null });
    expect((await shell(`kcat -L -m 1 -b ${BOOTSTRAP}`)).code).toBe(1);
    expect((await Promise.all(ADDRESSES.map(srvr))).join()).not.toContain("Mode");
    await producers[1]?.expectNothingLost(producers[0]?.acknowledged);
    for (const producer of producers) await consumer.catchUp(producer);
  });
});
