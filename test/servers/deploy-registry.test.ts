import { describe, expect, test } from "vitest";
import { run } from "../support/processes.ts";
import { reportSkipped } from "../support/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["curl"]);
if (missing !== undefined) reportSkipped(`deploying a schema registry: it needs ${missing}`);

describe.runIf(missing === undefined)("a cluster with registry: true", { timeout: 300_000 }, () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  async function curl(address: string, path: string, ...more: readonly string[]): Promise<string> {
    const url = `http://${address}:8081${path}`;
    const [program, ...args] = deployment().network.admin("curl", "-s", "--noproxy", "*", url, ...more);
    return (await run(program, args)).stdout;
  }

  test("has one on each host, until the line is removed", async () => {
    const site = deployment();
    await site.init();
    const undo = site.edit((content) => (content.registry = true));
    expect(await site.succeed("deploy", "--yes")).toContain(`http://${ADDRESSES[0]}:8081`);
    expect(await curl(ADDRESSES[0], "/subjects/a/versions", "-d", JSON.stringify({ schema: '"int"' }))).toBe(
      '{"id":1}',
    );
    for (const address of ADDRESSES) expect(await curl(address, "/subjects")).toBe('["a"]');
    await site.expectNoChange();
    undo();
    expect(await site.deploy()).toMatchObject({ steps: [{ kind: "remove-registry" }] });
    expect(await curl(ADDRESSES[0], "/subjects")).toBe("");
  });
});
