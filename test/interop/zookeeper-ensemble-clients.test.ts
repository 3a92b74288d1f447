// @tier release
import { afterAll, beforeAll, describe, test } from "vitest";
import { hasDebianZooKeeper } from "../support/apache/apache-zookeeper.ts";
import { hasKazoo, runKazoo } from "../support/zookeeper/kazoo.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { checkZkCliSession } from "../support/apache/zkcli.ts";
import { ZooKeeperEnsemble } from "../support/zookeeper/zookeeper-ensemble.ts";

if (!hasDebianZooKeeper)
  reportSkipped(
    "zkCli on three of our ZooKeeper members: no /usr/share/java/zookeeper.jar (apt-get install zookeeper)",
  );

describe("three members of ours", () => {
  let ensemble: ZooKeeperEnsemble;

  beforeAll(async () => {
    ensemble = await ZooKeeperEnsemble.plan(["odradek", "odradek", "odradek"]);
    await ensemble.start();
  });

  afterAll(() => ensemble?.close());

  test.runIf(hasKazoo)(
    "pass the tests of kazoo and its recipes, with clients on any member",
    { timeout: 120_000 },
    () => runKazoo(ensemble.connect()),
  );

  test.runIf(hasDebianZooKeeper)("give zkCli the same results on a follower as on a standalone server", async () => {
    const leader = await ensemble.leader();
    const [follower] = ensemble.members.filter((member) => member !== leader);
    await checkZkCliSession(ensemble.connect(follower?.id ?? 0));
  });
});
