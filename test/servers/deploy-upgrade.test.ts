// @tier release
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { BUILD_FILE } from "../../src/lib/build.ts";
import { NODE_VERSION } from "../../src/run/packaging/downloads/pins.ts";
import { releaseToDeploy } from "../support/deploy/pinned-runtime.ts";
import { serverTarball } from "../support/deploy/server-tarball.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { shortOrFull } from "../support/harness/iterations.ts";
import { LAST_RELEASE } from "../support/harness/last-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { BOOTSTRAP } from "./clients.ts";
import { COMMAND_MS_MAX, Deployment, FATAL_ENVIRONMENT } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";
import { succeed } from "./shell.ts";

const missing = await TestNetwork.missingRequirement(["kcat", "git"]);
if (missing !== undefined) reportSkipped(`upgrading bare servers: it needs ${missing}`);

/** From the floor on. */
const ROLLED = ["8aa2d2d"];
const BELOW_FLOOR = [
  { commit: "bc76ada", version: "0.5.0" },
  // It names no build.
  { commit: "5b67834", version: "0.1.0" },
];

const buildOf = (installation: string): string =>
  JSON.parse(readFileSync(join(installation, BUILD_FILE), "utf8")).build;

/** Copies the release's built checkout, which runs on a Node.js in the PATH, and starts clients. */
async function setUpByHand(site: Deployment, commit: string): Promise<void> {
  const archive = join(site.path, "installation.tar");
  const entries = ["bin", "config", "dist/bundle", "node_modules", "zookeeper", "package.json"];
  await succeed(["tar", "-cf", archive, "-C", await earlierRelease(commit), "--transform=s,^,kafka/,S", ...entries]);
  const [installation, tarball] = [readFileSync(archive), readFileSync(await serverTarball())];
  await site.setUpByHand(async (server) => {
    await server.succeed(
      "mkdir /opt/node; tar -xz -C /opt/node --strip-components=2 --wildcards '*/runtime/'",
      tarball,
    );
    await server.succeed("ln -s /opt/node/bin/node /usr/local/bin/node");
    await server.succeed("tar -x --no-same-owner -C /opt", installation);
  });
  await site.startClients();
  await site.init();
}

async function builds(site: Deployment): Promise<{ members: unknown[]; brokers: unknown[] }> {
  // It exits with 1 while a node restarts.
  const { members, brokers } = JSON.parse((await site.odradek("status", "--bootstrap", BOOTSTRAP, "--json")).stdout);
  const ofEach = (services: { build: unknown }[]) => services.map((service) => service.build);
  return { members: ofEach(members), brokers: ofEach(brokers) };
}

async function expectBuild(site: Deployment, build: string): Promise<void> {
  expect(await builds(site)).toEqual({ members: [build, build, build], brokers: [build, build, build] });
}

async function expectUpgraded(site: Deployment): Promise<void> {
  await expectBuild(site, buildOf(packageRoot));
  await site.expectNoChange();
  await site.expectClientProgress();
  await site.expectNothingLost();
}

async function expectRefusal(site: Deployment, version: string): Promise<void> {
  const invocations = () => Promise.all([site.invocations("kafka"), site.invocations("zookeeper")]);
  const before = await invocations();
  const { code, stdout } = await site.odradek("deploy", "--yes", "--json");
  const { findings, changed } = JSON.parse(stdout);
  expect({ code, changed }).toEqual({ code: 1, changed: false });
  expect(findings.filter(({ severity }) => severity === "problem")).toMatchObject([
    {
      message: expect.stringContaining(`Odradek ${version} is on node 1`),
      fix: expect.stringMatching(/Add --allow-downtime .* first upgrade to 0\.12\.0/),
    },
  ]);
  expect(await invocations()).toEqual(before);
}

/** When systemd logged this about either unit, on any server. The servers share this machine's clock. */
async function unitEvents(site: Deployment, event: "Stopped" | "Starting", sinceMs: number): Promise<number[]> {
  const read = "journalctl --no-pager -o short-unix -u kafka -u zookeeper";
  const journals = await Promise.all(site.network.servers.map((server) => server.succeed(read)));
  const lines = journals.join("\n").split("\n");
  return lines
    .filter((line) => line.includes(` systemd[1]: ${event} `))
    .map((line) => 1000 * Number.parseFloat(line))
    .filter((atMs) => atMs > sinceMs);
}

describe.runIf(missing === undefined).each(shortOrFull(ROLLED.slice(-1), ROLLED))("a cluster of %s", (commit) => {
  const deployment = Deployment.forSuite(ADDRESSES);

  test("is upgraded under load, while status shows each node's build", async () => {
    const site = deployment();
    await setUpByHand(site, commit);
    const [earlier, build] = [buildOf(await earlierRelease(commit)), buildOf(packageRoot)];
    await expectBuild(site, earlier);
    expect(await site.succeed("deploy", "--plan")).toContain(`replace Odradek ${earlier} with Odradek ${build}`);

    const roll = { isOver: false };
    const deployed = site.deploy().finally(() => (roll.isOver = true));
    const seen: Awaited<ReturnType<typeof builds>>[] = [];
    const watch = async (): Promise<void> => {
      while (!roll.isOver) seen.push(await builds(site));
    };
    await Promise.all([deployed, watch()]);
    const both = expect.arrayContaining([earlier, build]);
    expect(seen).toContainEqual({ members: both, brokers: both });
    await expectUpgraded(site);
  });
});

describe.runIf(missing === undefined)(
  "a cluster that the last release has deployed on servers without libatomic",
  () => {
    const deployment = Deployment.forSuite(ADDRESSES);
    let earlier: { build: string; node: string };

    /** Asks the programs that the services run, in an empty environment. */
    async function expectNode(version: string): Promise<void> {
      for (const server of deployment().network.servers)
        for (const unit of ["kafka", "zookeeper"]) {
          const ask = `env -i /proc/$(systemctl show -P MainPID ${unit})/exe -p process.versions.node`;
          expect(await server.succeed(ask)).toBe(`${version}\n`);
        }
    }

    async function expectLibatomicAt(paths: string): Promise<void> {
      for (const server of deployment().network.servers)
        expect(await server.succeed("find /usr /opt/kafka/runtime -name 'libatomic*'")).toBe(paths);
    }

    test("runs on that release's Node.js", async () => {
      const [site, release] = [deployment(), await releaseToDeploy(LAST_RELEASE.commit)];
      earlier = { build: buildOf(release.path), node: release.node };
      const { program } = site;
      site.program = release.program;
      await site.init();
      await site.deploy();
      site.program = program;
      await site.startClients();
      await expectNode(earlier.node);
    });

    test("is not upgraded without the downloads, which the refusal names", async () => {
      const site = deployment();
      const { env } = site;
      site.env = { XDG_CACHE_HOME: join(site.path, "empty"), npm_config_offline: "true" };
      const { code, stdout } = await site.odradek("deploy", "--yes", "--json");
      site.env = env;
      expect([code, JSON.parse(stdout).changed]).toEqual([1, false]);
      expect(stdout).toMatch(/npm pack node-linux-.*libgcc-\S+\.conda/);
    });

    test("gets its release and its Node.js back if the upgrade fails", async () => {
      const site = deployment();
      const revert = site.edit((file) => Object.assign(file, { environment: FATAL_ENVIRONMENT }));
      const { code, stderr } = await site.odradek("deploy", "--yes");
      revert();
      expect([code, stderr]).toEqual([1, expect.stringContaining("It was rolled back and is up again")]);
      await expectBuild(site, earlier.build);
      await expectNode(earlier.node);
    });

    test("is upgraded under load, and then has libatomic only beside Node.js", async () => {
      const site = deployment();
      await site.deploy();
      await expectNode(NODE_VERSION);
      await expectLibatomicAt("/opt/kafka/runtime/lib/libatomic.so.1\n");
      await expectUpgraded(site);
    });
  },
);

describe.runIf(missing === undefined)("a cluster of 0.11.0 that goes through the floor", () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  test("is rolled by the deploy of 0.12.0", async () => {
    const site = deployment();
    await setUpByHand(site, "d99c78b");
    await expectRefusal(site, "0.11.0");
    const [{ program }, floor] = [site, await releaseToDeploy("8aa2d2d")];
    site.program = floor.program;
    await site.deploy();
    site.program = program;
    await expectBuild(site, buildOf(floor.path));
  });

  test("and then by this one, and loses nothing", async () => {
    const { steps } = await deployment().deploy();
    expect(steps.map(({ kind }) => kind)).not.toContain("stop");
    await expectUpgraded(deployment());
  });
});

describe.runIf(missing === undefined).each(shortOrFull(BELOW_FLOOR.slice(0, 1), BELOW_FLOOR))(
  "a cluster of $version that stops all nodes",
  ({ commit, version }) => {
    const deployment = Deployment.forSuite(ADDRESSES);

    test("is refused with both ways named, and the plan shows the full stop", async () => {
      const site = deployment();
      await setUpByHand(site, commit);
      await expectRefusal(site, version);
      const plan = await site.succeed("deploy", "--allow-downtime", "--plan");
      expect(plan).toMatch(/Stop kafka on node 1.*node 3.*\n.*Stop zookeeper on node 1.*node 3.*\n.*Start/);
      await site.expectClientProgress();
    });

    test("is upgraded by a run that is interrupted and repeated, and loses nothing", async () => {
      const site = deployment();
      const command = ["deploy", "--allow-downtime", "--yes"];
      const sinceMs = Date.now();
      const interrupted = site.start(...command);
      await eventually("the brokers are stopped", () => /\] Stop zookeeper/.test(interrupted.output), COMMAND_MS_MAX);
      await interrupted.stop("SIGINT");
      await site.succeed(...command);
      const stops = await unitEvents(site, "Stopped", sinceMs);
      const starts = await unitEvents(site, "Starting", sinceMs);
      expect([stops.length, starts.length]).toEqual([6, 6]);
      expect(Math.max(...stops)).toBeLessThan(Math.min(...starts));
      await expectUpgraded(site);
    });
  },
);
