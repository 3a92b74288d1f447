import { mkdirSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { freePlace, ODRADEK } from "../support/clusters/local-cluster.ts";
import { writeFailureFiles } from "../support/commands/failure-files.ts";
import { casesAt, OUTPUT_FULL } from "../support/commands/failure-table.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { canMountSmallDisk, SmallDisk } from "../support/harness/small-disk.ts";

/** An empty network, and no capabilities, so that a file's mode holds for root too. */
const ALONE = ["unshare", "-rn", "sh", "-c", 'ip link set lo up && exec setpriv --bounding-set=-all "$@"', "sh"];
const TO_FULL_DEVICE = ["sh", "-c", 'exec "$@" >/dev/full', "sh"];

/** The suite `servers` has real SSH servers. Here a script named ssh fails with OpenSSH's words. */
const ENVIRONMENTS = {
  unreachable: { SSH_FAILURE: "ssh: connect to host 127.0.0.2 port 22: Connection refused" },
  denied: { SSH_FAILURE: "root@127.0.0.2: Permission denied (publickey).", ODRADEK_REGISTRY_LOGIN: "nobody:wrong" },
};

const hasNamespaces = canMountSmallDisk();

/** Declares a test for each case of a place. They share a working directory. */
function testCases(place: "alone" | "cluster") {
  let directory;
  let wordsOf;
  beforeAll(async () => {
    directory = temporaryDirectory();
    wordsOf = await writeFailureFiles(realHost({ logLevel: "silent" }).disk, directory.path);
    mkdirSync(`${directory.path}/locked`, { mode: 0 });
    writeFileSync(`${directory.path}/ssh`, '#!/bin/sh\necho "$SSH_FAILURE" >&2\nexit 255\n', { mode: 0o755 });
  });
  afterAll(() => directory.remove());

  const odradek = (line: string, condition = "") => {
    const wrappers = [...(place === "alone" ? ALONE : []), ...(condition === "full" ? TO_FULL_DEVICE : [])];
    const [command, ...args] = [...wrappers, ODRADEK, ...wordsOf(line)];
    const cwd = directory.path;
    const configs = condition === "denied" ? `${cwd}/locked` : cwd;
    const env = {
      HOME: cwd,
      XDG_CONFIG_HOME: configs,
      ODRADEK_PROFILE: undefined,
      PATH: `${cwd}:${process.env.PATH}`,
      ...ENVIRONMENTS[condition],
    };
    return run(command, args, { cwd, env, input: "a\n", timeoutMs: 50_000 });
  };
  for (const { condition, line, code, message } of casesAt(place)) {
    test(`${condition}: odradek ${line}`, async () => {
      const ended = await odradek(line, condition);
      expect([ended.code, ended.stdout + ended.stderr]).toEqual([code, expect.stringMatching(message)]);
      expect(ended.stderr, "a stack trace").not.toMatch(/^ +at /m);
    });
  }
  const succeed = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await odradek(line);
    expect(code, `${line}: ${stderr}`).toBe(0);
    return stdout;
  };
  return { succeed, cwd: () => directory.path };
}

describe.runIf(hasNamespaces)("with no server in reach", () => {
  const { succeed } = testCases("alone");
  beforeAll(async () => {
    await succeed("init --hosts 127.0.0.2");
  });
});

describe("beside a cluster", () => {
  const { succeed, cwd } = testCases("cluster");
  let producer: ServerProcess | undefined;
  beforeAll(async () => {
    const place = await freePlace();
    place.remove();
    const ports = `${place.flags.slice(2).join(" ")} --console-port ${await freePort()} --registry-port ${await freePort()}`;
    await succeed(`up --detach --nodes 1 --secure --faults --topic t:1 ${ports}`);
    // Its input stays open, and so does its transaction.
    const script = `exec "$0" produce t --transactional-id x --transaction-timeout 600000 < <(while echo a; do sleep 1; done)`;
    producer = new ServerProcess("bash", ["-c", script, ODRADEK], { cwd: cwd() });
    await succeed("groups reset g --topic t --to-earliest --execute");
    await succeed("zk create /closed data world:anyone:c");
    await eventually("the transaction is open", async () => (await succeed("transactions list --open")) !== "");
  });
  afterAll(async () => {
    await producer?.stop("SIGKILL");
    await succeed("down");
  });
});

describe.each(["odradek", "kafka-topics.sh", "kafka-console-consumer.sh"])("the output of %s", (name) => {
  const program = `${packageRoot}/bin/${name}`;

  test.runIf(hasNamespaces)("fails if the disk takes only a part of the last write", async () => {
    const disk = await SmallDisk.mount(1);
    onTestFinished(() => disk.remove());
    const room = 100;
    writeFileSync(`${disk.outsidePath}/out`, Buffer.alloc(2 ** 20 - room));
    const { code, stderr } = await run(...disk.command("sh", ["-c", `"$0" --help >>${disk.path}/out`, program]));
    expect([code, stderr.trimEnd().split("\n")]).toEqual([1, [expect.stringMatching(OUTPUT_FULL)]]);
    expect(disk.read("/out").subarray(-room).toString()).toBe((await run(program, ["--help"])).stdout.slice(0, room));
  });

  test("may be closed by its reader", async () => {
    const script = 'exec > >(true); wait $!; exec "$0" --help';
    expect(await run("bash", ["-c", script, program])).toMatchObject({ code: 0, stderr: "" });
  });
});
