import { randomBytes } from "node:crypto";
import { chmodSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK, up } from "../support/clusters/local-cluster.ts";
import { RCLONE_ENVIRONMENT, startS3 } from "../support/clusters/s3-server.ts";
import { childEnvironment, eventually, freePort, run, temporaryDirectory } from "../support/harness/processes.ts";

const scratch = temporaryDirectory();
const place = await freePlace();
const CLUSTER = `--dir ${place.directory}`;
let s3: Awaited<ReturnType<typeof startS3>>;

beforeAll(async () => {
  s3 = await startS3();
  return s3.stop;
});
beforeAll(async () => {
  const cluster = await up({ ...place, flags: [...place.flags, "--nodes", "1", "--no-console"] });
  await succeed(`users create alice ${CLUSTER}`, "wonderland\n");
  return async () => {
    await cluster.process.stop();
    place.remove();
  };
});
afterAll(() => scratch.remove());

function wordsOf(line: string): string[] {
  const needsConfig = /--remote|--download/.test(line) && !line.includes("--rclone-config");
  return [...line.split(" "), ...(needsConfig ? ["--rclone-config", s3.configFile] : [])];
}

function odradek(line: string, input = "") {
  return run(ODRADEK, wordsOf(line), { input, cwd: scratch.path, env: RCLONE_ENVIRONMENT });
}

async function succeed(line: string, input = ""): Promise<string> {
  const { code, stdout, stderr } = await odradek(line, input);
  expect(code, `${line}\n${stderr}`).toBe(0);
  return stdout;
}

async function fail(line: string): Promise<string> {
  const { code, stdout, stderr } = await odradek(line);
  expect(code, `${line}\n${stdout}`).toBeGreaterThan(0);
  return stderr + stdout;
}

async function deleteTopic(topic: string): Promise<void> {
  await succeed(`topics delete ${topic} ${CLUSTER}`);
  await eventually("the topic is gone", async () => !(await succeed(`topics list ${CLUSTER}`)).includes(topic));
}

/** Kills the command and its rclone once a record file has begun to arrive in `directory`. */
async function killHalfway(line: string, directory: string): Promise<void> {
  const recordFiles = () => filesIn(directory).filter((name) => name.includes("records-"));
  const before = recordFiles().length;
  const options = { cwd: scratch.path, env: childEnvironment(RCLONE_ENVIRONMENT), detached: true };
  const child = spawn(ODRADEK, wordsOf(`${line} --throttle 100K`), { ...options, stdio: "ignore" });
  const exited = once(child, "exit");
  try {
    await eventually("a record file has begun to arrive", () => recordFiles().length > before);
  } finally {
    process.kill(-child.pid!, "SIGKILL");
  }
  expect(await exited).toEqual([null, "SIGKILL"]);
}

function filesIn(directory: string): string[] {
  try {
    return readdirSync(directory, { recursive: true, encoding: "utf8" });
  } catch (error) {
    // The command removes its staging directories meanwhile.
    expect(error).toMatchObject({ code: "ENOENT" });
    return [];
  }
}

const MEGABYTES = Array.from({ length: 3000 }, () => `${randomBytes(500).toString("hex")}\n`).join("");

test(
  "an encrypted copy in S3 brings a topic back, and a new directory does not replace it",
  { timeout: 120_000 },
  async () => {
    await succeed(`topics create orders --partitions 1 ${CLUSTER}`);
    const backUp = `backup orders --topic orders --remote vault:kafka --json ${CLUSTER}`;
    await succeed(`produce orders ${CLUSTER}`, "a-secret-order\n");
    await succeed(backUp);
    await succeed(`produce orders ${CLUSTER}`, "another\n");
    const { uploaded, completeMs } = JSON.parse(await succeed(backUp));
    expect(uploaded.completeMs).toBe(completeMs);
    const entries = (await s3.rclone("lsf", uploaded.path)).stdout.trim().split("\n");
    expect(entries.filter((name) => name.startsWith("history-"))).toHaveLength(1);
    expect(entries).toHaveLength(6);
    expect((await s3.rclone("cat", "vault:")).stdout).toContain("a-secret-order");
    const { stdout: raw } = await s3.rclone("cat", "s3:backups/vault");
    expect(raw).toMatch(/^RCLONE/);
    expect(raw).not.toMatch(/a-secret-order|alice|orders/);

    await deleteTopic("orders");
    await succeed(`backup empty --remote vault:kafka ${CLUSTER}`);
    expect(await fail("backup fetched --download vault:kafka")).toMatch(/holds 2 backups.* 2 records.* 0 records/s);
    expect(await fail(`backup empty --download ${uploaded.path}`)).toContain("already holds another backup");
    expect(await succeed(`backup fetched --download ${uploaded.path}`)).toContain("checksums match");
    const fetched = join(scratch.path, "fetched");
    const files = filesIn(fetched).filter((name) => /\.(json|log)$/.test(name));
    expect(new Set(files.map((name) => statSync(join(fetched, name)).mode & 0o777))).toEqual(new Set([0o600]));
    expect(await succeed(`restore fetched ${CLUSTER}`)).toContain("1 topic, 2 records");
  },
);

test("an upload and a download that are killed leave the earlier copy, and go on", { timeout: 120_000 }, async () => {
  // rclone writes in place here, so the kill leaves a part of a file.
  const mounted = join(scratch.path, "mounted");
  const backUp = `backup large --topic large ${CLUSTER}`;
  await succeed(`topics create large --partitions 1 ${CLUSTER}`);
  await succeed(`produce large ${CLUSTER}`, "first\n");
  await succeed(`${backUp} --remote ${mounted}`);
  await succeed(`produce large ${CLUSTER}`, MEGABYTES);
  await succeed(backUp);
  await killHalfway(`${backUp} --remote ${mounted}`, mounted);
  expect(await succeed(`backup earlier --download ${mounted}`)).toContain("1 topic, 1 record ");
  await succeed(`${backUp} --remote ${mounted}`);
  expect(await succeed(`backup later --download ${mounted}`)).toContain("3001 records");

  await succeed(`${backUp} --remote s3:backups/large`);
  await succeed(`produce large ${CLUSTER}`, "last\n");
  const { copied, uploaded } = JSON.parse(await succeed(`${backUp} --remote s3:backups/large --json`));
  expect(uploaded.bytes).toBe(copied.bytes);
  await killHalfway("backup last --download s3:backups/large", join(scratch.path, "last"));
  expect(await fail("backup last --check")).toContain("is not a backup");
  await succeed("backup last --download s3:backups/large");
  expect(await succeed("backup last --check")).toContain("3002 records");
});

test("a failure names its cause and no secret, and the local backup is still taken", { timeout: 120_000 }, async () => {
  const withConfig = (text: string): string => {
    writeFileSync(join(scratch.path, "other.conf"), text);
    return "--rclone-config other.conf";
  };
  const wrongKey = withConfig(s3.rcloneConfig.replace(s3.secretKey, "hush"));
  const refused = await fail(`backup local --remote s3:backups/x ${wrongKey} ${CLUSTER}`);
  expect(refused).toMatch(/The upload failed: .*SignatureDoesNotMatch/);
  await succeed("backup local --check");
  const unparsed = await fail(`backup none --download vault: ${withConfig("[other]\npassword hush\n")}`);
  expect(unparsed).toContain("could not parse");
  const inline = await fail("backup none --download s3,secret_access_key=hush:backups");
  expect(inline).toContain("must be NAME:PATH");
  expect(refused + unparsed + inline).not.toContain("hush");
  expect(await fail("backup none --download s3:backups/none")).toContain("holds no backup");
  expect(await fail("backup none --download vault: --rclone-config absent.conf")).toMatch(/ENOENT.*absent.conf/);
  await succeed(`backup local --remote s3:backups/x ${CLUSTER}`);
  await succeed("backup none --download s3:backups/x");
});

test("a key that may not create buckets is enough", async () => {
  const [endpoint] = /http:\S+/.exec(s3.rcloneConfig)!;
  const proxy = createServer((incoming, response) => {
    const { method, url = "", headers } = incoming;
    const createsBucket = method === "PUT" && /^\/[^/]+\/?$/.test(url);
    if (createsBucket) response.writeHead(403).end("<Error><Code>AccessDenied</Code></Error>");
    else
      incoming.pipe(
        request(endpoint + url, { method, headers }, (reply) =>
          reply.pipe(response.writeHead(reply.statusCode!, reply.headers)),
        ),
      );
  });
  const port = await freePort();
  await once(proxy.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  writeFileSync(join(scratch.path, "limited.conf"), s3.rcloneConfig.replace(endpoint, `http://127.0.0.1:${port}`));
  for (const remote of ["s3:backups/limited", "vault:limited"])
    await succeed(`backup limited --remote ${remote} --rclone-config limited.conf ${CLUSTER}`);
});

test("a copy on a mounted path is closed to other users, even if it was open", async () => {
  const nas = join(scratch.path, "nas");
  const backUp = async () =>
    JSON.parse(await succeed(`backup private --remote ${nas} --json ${CLUSTER}`)).uploaded.path;
  const open = () => filesIn(nas).filter((name) => (statSync(join(nas, name)).mode & 0o077) !== 0);
  const folder = await backUp();
  expect(open()).toEqual([]);
  chmodSync(folder, 0o755);
  await backUp();
  expect(open()).toEqual([]);
});
