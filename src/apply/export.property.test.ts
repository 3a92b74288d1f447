// @tier release
import { test } from "vitest";
import { checkExports } from "../../test/support/commands/exported-clusters.ts";
import { SimulatedBrokers } from "../../test/support/simulated/simulated-brokers.ts";

test("an exported cluster comes back whole in an empty one", async () => {
  const { world, clientNode } = await SimulatedBrokers.start(2, [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "super.users=User:ANONYMOUS",
    "default.replication.factor=2",
  ]);
  const address = { host: "kafka1", port: 9092 };
  const settle = <T>(work: Promise<T>) => world.settle(work);
  await checkExports({ host: clientNode.host, address, file: "/kafka.yaml", isOurs: true, settle }, 40);
}, 180_000);
