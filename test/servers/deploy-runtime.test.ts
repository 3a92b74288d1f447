import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { NODE_VERSION } from "../../src/run/packaging/downloads/pins.ts";
import { DOWNLOADS_ENV } from "../support/deploy/pinned-runtime.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement([]);
if (missing !== undefined) reportSkipped(`the servers' Node.js: it needs ${missing}`);

describe.runIf(missing === undefined)("the Node.js on a server", () => {
  const deployment = Deployment.forSuite([ADDRESSES[0]]);
  const running = (): Promise<string> =>
    deployment().server(1).succeed("/proc/$(systemctl show -P MainPID kafka)/exe -p process.versions.node");

  /** Nothing listens in the operator's network. */
  function useCache(isFilled: boolean): void {
    const site = deployment();
    const cache = isFilled ? DOWNLOADS_ENV : { XDG_CACHE_HOME: join(site.path, "empty") };
    site.env = { ...cache, npm_config_registry: "http://127.0.0.1:4873/", npm_config_noproxy: "127.0.0.1" };
  }

  test("can't be installed without a registry", async () => {
    const site = deployment();
    await site.init();
    site.edit((file) => Object.assign(file, { hosts: file.hosts.slice(0, 1), settings: undefined }));
    useCache(false);
    expect(await site.odradek("deploy", "--yes")).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/is\s+not\s+available/),
    });
  });

  test("is the pinned one, and a second run needs no download", async () => {
    const site = deployment();
    useCache(true);
    await site.deploy();
    expect(await running()).toBe(`${NODE_VERSION}\n`);
    useCache(false);
    const { stdout, stderr } = await site.odradek("deploy", "--yes", "--json");
    expect(stderr).toContain(`(Node.js ${NODE_VERSION})`);
    expect(stderr).not.toContain("Downloading");
    expect(JSON.parse(stdout)).toMatchObject({ changed: false, installed: [{ release: { runtime: NODE_VERSION } }] });
  });

  test("needs libstdc++, which preflight looks for", async () => {
    const site = deployment();
    useCache(true);
    await site.server(1).succeed("rm /opt/kafka/.release /opt/kafka/package.json /usr/lib/*/libstdc++.so.6*; ldconfig");
    const { findings } = JSON.parse((await site.odradek("deploy", "--plan", "--json")).stdout);
    expect(findings).toContainEqual(expect.objectContaining({ code: "libraries", severity: "problem" }));
  });
});
