// @tier release
import { afterAll, describe, expect, test } from "vitest";
import { hasConfluentKafka } from "../support/client-matrix/drivers/python.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { waitForBrokers, waitForHealth } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { PEAK_TOPIC, PeakLoad } from "./peak-load.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = hasConfluentKafka ? await TestNetwork.missingRequirement(["kcat"]) : "confluent-kafka";
if (missing !== undefined) reportSkipped(`failures at peak load on bare servers: it needs ${missing}`);

describe.runIf(missing === undefined)("the guide's cluster at peak load", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  let load: PeakLoad;
  afterAll(() => load?.kill());

  async function expectWhole(): Promise<void> {
    await waitForHealth(deployment().network, [PEAK_TOPIC, "orders", "__consumer_offsets"]);
    await Promise.all([load.progress(), deployment().expectClientProgress()]);
  }

  async function roles() {
    const site = deployment();
    const { id } = (await site.status()).brokers.find((broker: { controller: boolean }) => broker.controller);
    return { controller: site.server(id), plain: site.server((id % ADDRESSES.length) + 1) };
  }

  test("takes writes in every partition", async () => {
    const site = deployment();
    await site.init();
    await site.deploy();
    await site.startClients();
    load = await PeakLoad.start(site);
    await expectWhole();
  });

  test("becomes whole after a broker is killed", async () => {
    const { controller, plain } = await roles();
    // systemd would restart it before it has fallen behind.
    await plain.succeed("systemctl kill --kill-who=main --signal=KILL kafka; systemctl stop kafka");
    await waitForBrokers(deployment().network, controller.address, 2);
    await load.progress();
    await plain.succeed("systemctl start kafka");
    await expectWhole();
  });

  test("becomes whole after the controller's server loses power", async () => {
    const { controller, plain } = await roles();
    await controller.kill();
    await waitForBrokers(deployment().network, plain.address, 2);
    await load.progress();
    await controller.boot();
    await expectWhole();
  });

  test("becomes whole after a rolling restart", async () => {
    const site = deployment();
    const before = await site.invocations("kafka");
    await site.succeed("restart");
    expect((await site.invocations("kafka")).filter((id) => before.includes(id))).toEqual([]);
    await expectWhole();
  });

  test("has every acknowledged record", async () => {
    await load.expectNothingLost();
    await deployment().expectNothingLost();
  });
});
