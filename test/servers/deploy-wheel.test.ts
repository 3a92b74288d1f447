import { cpSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { DOWNLOADS } from "../support/deploy/pinned-runtime.ts";
import { buildWheel, VirtualEnvironment } from "../support/deploy/wheel.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["python3"]);
if (missing !== undefined) reportSkipped(`odradek deploy from the wheel: it needs ${missing}`);

describe.runIf(missing === undefined)("the wheel's command", () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  test("deploys a cluster with only ssh on the PATH, and without a registry says where to put the packages", async () => {
    const site = deployment();
    const environment = await VirtualEnvironment.create(join(site.path, "venv"));
    await environment.run("pip", "install", await buildWheel(site.path));
    symlinkSync("/usr/bin/ssh", join(environment.bin, "ssh"));
    await site.init();
    const variables = `PATH='${environment.bin}' XDG_CACHE_HOME='${environment.path}' npm_config_offline=true`;
    const deploy = `${variables} odradek deploy --yes 2>&1`;
    const cache = join(environment.path, "odradek");
    const refusal = await site.shell(`! ${deploy}`);
    expect(refusal).toMatch(/npm: .*cache/s);
    expect(refusal).toContain(cache);

    cpSync(DOWNLOADS.cache, cache, { recursive: true });
    expect(await site.shell(deploy)).toContain(`Clients connect to ${ADDRESSES[0]}:9092,`);
    for (const server of site.network.servers)
      expect(JSON.parse(await server.succeed("odradek doctor --json"))).toMatchObject({ ok: true });
  });
});
