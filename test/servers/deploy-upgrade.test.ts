// @tier release
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { BUILD_FILE } from "../../src/lib/build.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { shortOrFull } from "../support/harness/iterations.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";
import { succeed } from "./shell.ts";

const missing = await TestNetwork.missingRequirement(["kcat", "git"]);
if (missing !== undefined) reportSkipped(`upgrading bare servers: it needs ${missing}`);

/** 5b67834 has no server tarball, so its built checkout is copied, and runs on a Node.js in the PATH. */
async function installationOf(commit: string, directory: string): Promise<Buffer> {
  const release = await earlierRelease(commit);
  const archive = join(directory, "installation.tar");
  const entries = ["bin", "config", "dist/bundle", "node_modules", "zookeeper", "package.json"];
  await succeed(["tar", "-cf", archive, "-C", release, "--transform=s,^,kafka/,S", ...entries]);
  return readFileSync(archive);
}

const COMMITS = ["5b67834", "75a75f0", "bc76ada", "0613c27", "3b4b217", "4f1596c", "c327932", "fa2ccbb", "d99c78b"];

describe.runIf(missing === undefined).each(shortOrFull(COMMITS.slice(-1), COMMITS))("a cluster of %s", (commit) => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const { build } = JSON.parse(readFileSync(join(packageRoot, BUILD_FILE), "utf8"));

  /** The first two releases do not report their builds. */
  let earlier = "0.1.0";

  /** Exits with 1 while a node restarts. */
  async function builds(): Promise<{ members: unknown[]; brokers: unknown[] }> {
    const { stdout } = await deployment().odradek(
      "status",
      "--bootstrap",
      ADDRESSES.map((one) => `${one}:9092`).join(),
      "--json",
    );
    const { members, brokers } = JSON.parse(stdout);
    const ofEach = (services: { build: unknown }[]) => services.map((service) => service.build);
    return { members: ofEach(members), brokers: ofEach(brokers) };
  }

  test("that was set up by hand is shown with its version", async () => {
    const site = deployment();
    const [installation, node] = [await installationOf(commit, site.path), readFileSync(process.execPath)];
    const stamp = join(await earlierRelease(commit), BUILD_FILE);
    if (existsSync(stamp)) earlier = JSON.parse(readFileSync(stamp, "utf8")).build;
    await site.setUpByHand(async (server) => {
      await server.succeed("cat >/usr/local/bin/node; chmod 755 /usr/local/bin/node", node);
      await server.succeed("tar -x --no-same-owner -C /opt", installation);
    });
    await site.startClients();
    await site.init();
    expect(await builds()).toEqual({ members: [earlier, earlier, earlier], brokers: [earlier, earlier, earlier] });
    expect(await site.succeed("deploy", "--plan")).toContain(`replace Odradek ${earlier} with Odradek ${build}`);
  });

  test("is upgraded by deploy, while status shows each node's build", async () => {
    const site = deployment();
    const roll = { isOver: false };
    const deployed = site.deploy().finally(() => (roll.isOver = true));
    const seen: Awaited<ReturnType<typeof builds>>[] = [];
    const watch = async (): Promise<void> => {
      while (!roll.isOver) seen.push(await builds());
    };
    await Promise.all([deployed, watch()]);
    const mixed = {
      members: expect.arrayContaining([earlier, build]),
      brokers: expect.arrayContaining([earlier, build]),
    };
    expect(seen).toContainEqual(mixed);
    expect(await builds()).toEqual({ members: [build, build, build], brokers: [build, build, build] });
    await site.expectNoChange();
    await site.expectClientProgress();
    await site.expectNothingLost();
  });
});
