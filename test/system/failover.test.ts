import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type * as Library from "../../src/index.ts";
import { packageRoot } from "../support/harness/package-root.ts";

const LIBRARY = join(packageRoot, "dist/bundle/index.mjs");
const { startCluster } = (await import(pathToFileURL(LIBRARY).href)) as typeof Library;
const REMOVED = "Removed the registration of a dead broker";
/** The longest session that the members grant. Kit calls give up after 30 s, so its expiry cannot pass the test. */
const SESSION_MS = 40_000;

test.each([false, true])("each killed node's partitions get new leaders at once (secure: %s)", async (secure) => {
  const cluster = await startCluster({
    secure,
    settings: { "zookeeper.session.timeout.ms": SESSION_MS },
    topics: [{ name: "t", partitions: 3 }],
  });
  onTestFinished(() => cluster.close());
  const removals = () => cluster.logs().split(REMOVED).length - 1;
  const write = (value) =>
    cluster.produce(
      "t",
      [0, 1, 2].map((partition) => ({ partition, value })),
    );
  await write("before");
  expect(removals()).toBe(0);

  // One of them is the controller, and one leads the ensemble.
  for (const node of [1, 2, 3]) {
    await cluster.kill(node);
    await cluster.waitUntilHealthy();
    await write(`without ${node}`);
    await cluster.start(node);
    await cluster.waitUntilHealthy();
  }
  expect(await cluster.consume("t")).toHaveLength(12);
  expect(cluster.logs()).toContain(REMOVED);
  expect(cluster.logs()).not.toMatch(/Fast failover failed|Failed authentication|registration was deleted/);
});
