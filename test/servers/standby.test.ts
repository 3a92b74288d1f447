import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { docsBlock } from "../support/harness/docs-blocks.ts";
import { eventually, type ServerProcess } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`the standby's runbook: it needs ${missing}`);

const RUNBOOK = "docs/operate/standby.md";
/** The test has no terminal at which to confirm a plan. */
const block = (word: string) =>
  docsBlock(RUNBOOK, "sh", word)
    .trim()
    .replace(/^odradek (?:deploy|destroy) .*/gm, "$& --yes");
const argumentsOf = (command: string) => command.split(" ").slice(1);
const { standby: SECTION } = parse(docsBlock(RUNBOOK, "yaml"));
const [DEPLOY, STATUS] = [block("deploy -f b.yaml"), block("standby status")];
const TAKE_OVER = block("take-over /var");
const SITES = { a: ADDRESSES[0], b: ADDRESSES[1] };
const LOGIN = "/opt/kafka/config/standby-source";
const SLOW_MS = 90_000;

/** The application's user is only ever created at the first site. */
const kcat = (site: keyof typeof SITES) =>
  `kcat -b ${SITES[site]}:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=${site}-secrets/ca.pem ` +
  "-X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=shop -X sasl.password=the-shop-password -t orders";

describe.runIf(missing === undefined)("the runbook of standby.md", () => {
  const deployment = Deployment.forSuite(Object.values(SITES));
  const shell = (script: string) => deployment().shell(script);
  const attempt = (command: string) => deployment().odradek(...argumentsOf(command));
  const path = (name: string) => join(deployment().path, name);
  const [first, second] = [() => deployment().server(1), () => deployment().server(2)];
  const read = (site: keyof typeof SITES) => shell(`${kcat(site)} -C -e -q -f '%o %s\n'`);
  const service = async (property: string) =>
    (await second().succeed(`systemctl show --value -p ${property} odradek-standby`)).trim();
  const awaitStop = () =>
    eventually("the service has ended", async () => (await service("SubState")) === "dead", SLOW_MS);
  const deployStandby = async () => JSON.parse((await attempt(`${DEPLOY} --json`)).stdout);
  const expectOnly = (directory: string) =>
    second().succeed(
      `test ! -e ${LOGIN}; test ! -e /etc/systemd/system/odradek-standby.service; test -e ${directory}/backup.json`,
    );
  let follower: ServerProcess | undefined;
  afterAll(() => follower?.stop("SIGKILL"));

  async function awaitNewCut(status = STATUS): Promise<void> {
    const sinceMs = Date.now();
    await expect
      .poll(
        async () => {
          const result = await attempt(`${status} --json`);
          return (result.code === 0 && Date.parse(JSON.parse(result.stdout).cut) > sinceMs) || result;
        },
        { timeout: SLOW_MS, interval: 1000 },
      )
      .toBe(true);
  }

  test("a deploy makes a secured cluster follow another, with its passwords", async () => {
    const site = deployment();
    for (const [name, address] of Object.entries(SITES))
      await site.succeed("init", "-f", `${name}.yaml`, "--hosts", address, "--secure", ...site.login);
    await shell(`odradek deploy -f a.yaml --yes
      export ODRADEK_COMMAND_CONFIG=a-secrets/admin.properties
      odradek topics create orders --partitions 1
      echo the-shop-password | odradek users create shop
      odradek acls add --principal shop --operation All --topic orders
      echo one | ${kcat("a")} -P`);
    site.edit((file) => (file.standby = SECTION), "b.yaml");
    const { adminPassword } = JSON.parse(readFileSync(path("a-secrets/secrets.json"), "utf8"));
    expect(await shell(`${DEPLOY} 2>&1`)).not.toContain(adminPassword);
    expect(await second().succeed(`stat -c '%a %U' ${LOGIN}/* | uniq`)).toBe("600 kafka\n");
    await awaitNewCut();
    expect(await read("b")).toBe("0 one\n");
    expect(await deployStandby()).toMatchObject({ ok: true, changed: false });
  });

  test("the service follows with a client's properties too, and outlasts a crash", async () => {
    const source = {
      from: undefined,
      fromCommandConfig: "a-secrets/admin.properties",
      fromZookeeper: `${SITES.a}:2181`,
    };
    const undo = deployment().edit((file) => Object.assign(file.standby, source), "b.yaml");
    expect(await deployStandby()).toMatchObject({ ok: true, steps: [{ kind: "standby" }] });
    await second().succeed(`test ! -e ${LOGIN}/ca.pem; systemctl kill -s KILL odradek-standby`);
    await shell(`echo two | ${kcat("a")} -P`);
    await awaitNewCut();
    undo();
  });

  test("the status gives up on a host whose directory hangs", async ({ onTestFinished }) => {
    onTestFinished(await second().hang(SECTION.directory));
    expect(await attempt(`${STATUS} --timeout 3s`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("did not respond within"),
    });
  });

  test("a take-over says what to do while the follower's host is down", async () => {
    await second().cutOff();
    await shell(`echo late | ${kcat("a")} -P`);
    expect(await attempt(TAKE_OVER)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("If it is lost, add --force"),
    });
    await first().kill();
    await second().reconnect();
  });

  test("deploys work without the source and its files, and restart the follower with its broker", async () => {
    expect(await deployStandby()).toMatchObject({ ok: true, steps: [{ kind: "standby" }] });
    const before = await service("InvocationID");
    renameSync(path("a-secrets"), path("lost"));
    deployment().edit((file) => (file.settings["num.partitions"] = 2), "b.yaml");
    const { ok, findings } = await deployStandby();
    renameSync(path("lost"), path("a-secrets"));
    expect(ok).toBe(true);
    expect(findings).toContainEqual(expect.objectContaining({ code: "standby-source" }));
    expect(findings).not.toContainEqual(expect.objectContaining({ code: "standby-directory" }));
    expect(await service("InvocationID")).not.toBe(before);
  });

  test("the standby takes over, and the service stays stopped after a reboot and a deploy", async () => {
    expect(await shell(TAKE_OVER)).toContain("The topics take writes now");
    await shell(`echo three | ${kcat("b")} -P`);
    await awaitStop();
    await second().reboot();
    await eventually("the service has started", async () => (await service("ExecMainPID")) !== "0", SLOW_MS);
    await awaitStop();
    expect([await service("Result"), await service("NRestarts")]).toEqual(["success", "0"]);
    expect(await deployStandby()).toMatchObject({ ok: true, changed: false });
    expect(await read("b")).toMatch(/^0 one\n1 two\n100000000\d three\n$/);
  });

  test("the record that never arrived is rescued", async () => {
    await first().boot();
    await eventually("the source serves", async () => (await attempt("odradek status -f a.yaml")).code === 0, SLOW_MS);
    const output = await shell(block("standby rescue"));
    expect(output).toContain("1 record of orders");
    expect(JSON.parse(await second().succeed(`cat ${/\S+\.jsonl/.exec(output)![0]}`))).toMatchObject({ value: "late" });
  });

  test("the way back loses nothing", async () => {
    const commands = block("destroy --data").split("\n");
    await shell(commands.slice(0, -1).join("\n"));
    follower = deployment().start(...argumentsOf(commands.at(-1)!));
    await awaitNewCut("odradek standby status standby-back -f a.yaml");
    await shell(`echo four | ${kcat("b")} -P`);
    expect(await shell(block("take-over standby-back"))).toContain("Nothing was lost");
    await eventually("the follower has ended", () => follower?.running === false, SLOW_MS);
    expect(follower.child.exitCode).toBe(0);
    expect(await read("a")).toBe(await read("b"));
    await shell(`echo five | ${kcat("a")} -P`);
  });

  test("destroy keeps the directory, and the second site can follow again", async () => {
    await shell("odradek destroy --data -f b.yaml --yes");
    await expectOnly(SECTION.directory);
    deployment().edit((file) => (file.standby.directory = "/var/lib/again"), "b.yaml");
    await shell(DEPLOY);
    await awaitNewCut(STATUS.replace(SECTION.directory, "/var/lib/again"));
    expect(await read("b")).toBe(await read("a"));
  });

  test("a forced take-over does without the follower's host", async () => {
    await second().succeed("systemctl stop odradek-standby");
    const undo = deployment().edit((file) => {
      file.hosts.push({ id: 2, address: ADDRESSES[2], zookeeper: false });
      file.standby.host = 2;
    }, "b.yaml");
    expect(await shell("odradek standby take-over /var/lib/again -f b.yaml --force")).toContain("may be split");
    undo();
    await shell(`echo six | ${kcat("b")} -P`);
  });

  test("without the section, a deploy removes the service and keeps its directory", async () => {
    deployment().edit((file) => delete file.standby, "b.yaml");
    expect(await deployStandby()).toMatchObject({ ok: true, steps: [{ kind: "remove-standby" }] });
    await expectOnly("/var/lib/again");
  });
});
