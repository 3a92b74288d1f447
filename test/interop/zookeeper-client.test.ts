import { describe } from "vitest";
import { hasDebianZooKeeper, startApacheZooKeeper } from "../support/apache/apache-zookeeper.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { clientSuite } from "../support/zookeeper/zookeeper-client-suite.ts";

if (!hasDebianZooKeeper)
  reportSkipped(
    "our ZooKeeper client on Apache ZooKeeper: no /usr/share/java/zookeeper.jar (apt-get install zookeeper)",
  );

describe.runIf(hasDebianZooKeeper)("our client on Apache ZooKeeper", () => {
  clientSuite(() => startApacheZooKeeper());
});
