import { describe } from "vitest";
import { clientSuite } from "../support/zookeeper/zookeeper-client-suite.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

describe("our client on our ZooKeeper member", () => {
  clientSuite(() => startOurZooKeeper());
});
