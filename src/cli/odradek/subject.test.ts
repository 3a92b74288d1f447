// @isolated
import { appendFileSync, cpSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { packageRoot } from "../../../test/support/harness/package-root.ts";
import { temporaryDirectory } from "../../../test/support/harness/processes.ts";
import { openCluster } from "../../run/local-cluster/cluster-directory.ts";
import { realHost } from "../../host/real/host.ts";
import { subjectOf } from "./subject.ts";

const host = realHost({ logLevel: "silent" });

/** An installation with the shipped config files, and a --dir that does not exist. */
function setUp() {
  const place = temporaryDirectory();
  onTestFinished(() => place.remove());
  cpSync(join(packageRoot, "config"), join(place.path, "config"), { recursive: true });
  const server = join(place.path, "config/server.properties");
  return { server, options: { dir: join(place.path, "odradek-data"), installation: place.path } };
}

// The samples' data directories have fixed paths, which something else on this machine may have created.
vi.mock(import("node:fs"), async (original) => {
  const fs = await original();
  const isSample = (path: unknown) => /^\/(tmp|var\/lib\/odradek)\/(zookeeper|kafka(-logs)?)$/.test(String(path));
  return { ...fs, existsSync: (path) => !isSample(path) && fs.existsSync(path) };
});

test("an installation's file counts once it has been set up", async () => {
  const { server, options } = setUp();
  await expect(subjectOf(options, host)).rejects.toThrow(/^there is no cluster in /);
  appendFileSync(server, "zookeeper.connect=a:2181,b:2181,c:2181\n");
  expect(await subjectOf(options, host)).toEqual({ kind: "node", files: { server, zookeeper: undefined } });
});

test("a local cluster comes before the installation, and addresses before both", async () => {
  const { server, options } = setUp();
  appendFileSync(server, "log.dirs=/var/lib/kafka\n");
  await openCluster(options.dir, { nodes: 1 });
  expect(await subjectOf(options, host)).toEqual({ kind: "local", directory: options.dir });
  expect(await subjectOf({ ...options, zookeeper: "zk/kafka" }, host)).toMatchObject({
    target: { zookeeper: { servers: [{ host: "zk", port: 2181 }], chroot: "/kafka" } },
  });
  for (const wrong of [{ zookeeper: "zk:x" }, { bootstrap: "kafka", serverConfig: server }])
    await expect(subjectOf({ ...options, ...wrong }, host)).rejects.toMatchObject({ code: "ERR_USAGE" });
});
