// @tier release
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { RCLONE_ENVIRONMENT, startS3 } from "../support/clusters/s3-server.ts";
import { docsBlock, readPage } from "../support/harness/docs-blocks.ts";
import { IS_FULL, shortOrFull } from "../support/harness/iterations.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, ServerProcess } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { installRclone } from "./rclone.ts";
import { ADDRESSES, ADMIN_ADDRESS, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", "rclone", "curl"]);
if (missing !== undefined) reportSkipped(`the disaster drill: it needs ${missing}`);

const [PREPARATION, RUNBOOK] = ["docs/operate/backup.md", "docs/operate/restore.md"];
const command = (page: string, word: string): string => docsBlock(page, "sh", word).trim();
const BACKUP_SECTION = docsBlock(PREPARATION, "yaml");
const DEPLOY = command(PREPARATION, "deploy");
const [DOWNLOAD, DEPLOY_ANEW, CHECK] = ["--download", "deploy", "status"].map((word) => command(RUNBOOK, word));
const RESTORE = command(RUNBOOK, "restore ./rescued");
/** The short form's cluster is secure from its start, so it needs no servers.json. */
const KEPT_FILES = readPage(PREPARATION)
  .split(/^## /m)
  .find((section) => section.startsWith("What you must keep"))!
  .match(/(?<=^\| `)[^`]+/gm)!
  .filter((name) => IS_FULL || !name.endsWith("/servers.json"));
/** The only departure from the page, whose timer is hourly. */
const QUICK_SCHEDULE = { schedule: "*:*:0/20", maxAge: "3h" };

const AS_ADMIN = "export ODRADEK_COMMAND_CONFIG=cluster-secrets/admin.properties";
const PASSWORD = "the-shop's-password";
/** The application's files are on a machine of its own, which survives. */
const SHOP = "shop";
const KCAT = `kcat -F ${SHOP}/kafka.properties`;
const PYTHON = "/usr/bin/python3";
/** A cluster that is secured while it runs serves TLS on the port after the one in cluster.yaml. */
const BOOTSTRAP = ADDRESSES.map((address) => `${address}:${shortOrFull(9092, 9093)}`).join();
const JOBS = ["ledger-1", "ledger-2", "ledger-3"];
const SLOW_MS = 120_000;

describe.runIf(missing === undefined)("the drill of losing the whole site", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const shell = (script: string) => deployment().shell(script);
  const path = (name: string): string => join(deployment().path, name);
  let s3: Awaited<ReturnType<typeof startS3>>;
  afterAll(() => s3?.stop());
  let jobs: ServerProcess[] = [];
  const stopJobs = (signal: NodeJS.Signals) => Promise.all(jobs.map((job) => job.stop(signal)));
  afterAll(() => stopJobs("SIGKILL"));

  async function startJobs(): Promise<void> {
    jobs = JOBS.map((name) => {
      const [program, ...rest] = deployment().network.admin(
        PYTHON,
        `${packageRoot}/test/servers/ledger.py`,
        `${SHOP}/kafka.properties`,
        name,
      );
      return new ServerProcess(program, rest, { cwd: deployment().path });
    });
    await eventually(
      "each job has committed",
      () => jobs.every((job) => job.output.includes("committed\n") || !job.running),
      SLOW_MS,
    );
    expectJobsRunning();
  }

  function expectJobsRunning(): void {
    expect(jobs.filter((job) => !job.running).map((job) => job.output)).toEqual([]);
  }

  /** Each job has debited and credited the payments from 1 on, each once. Returns how many in all. */
  async function expectBalanced(): Promise<number> {
    const [debits, credits] = [await read("debits", 0), await read("credits", 0)];
    for (const name of JOBS) {
      const paymentsIn = (records: string[]) =>
        records.filter((line) => line.includes(name)).map((line) => Number(line.split(" ").at(-1)));
      expect(paymentsIn(debits)).toEqual(paymentsIn(debits).map((_, index) => index + 1));
      expect(paymentsIn(credits)).toEqual(paymentsIn(debits));
    }
    return debits.length;
  }

  /** Each record as "OFFSET TIMESTAMP KEY VALUE". An offset that is out of range fails. */
  async function read(topic: string, partition: number, flags = ""): Promise<string[]> {
    const output = await shell(
      `${KCAT} -C -t ${topic} -p ${partition} -e -q -X auto.offset.reset=error -f '%o %T %k %s\n' ${flags}`,
    );
    return output.match(/.+/g) ?? [];
  }

  function registry(route: string, flags = ""): Promise<string> {
    const { adminPassword } = JSON.parse(readFileSync(path("cluster-secrets/secrets.json"), "utf8"));
    const login = `--cacert ${SHOP}/ca.pem -u admin:${adminPassword}`;
    return shell(`curl -fsS --noproxy '*' ${login} https://${ADDRESSES[1]}:8081${route} ${flags}`);
  }

  async function contents() {
    return {
      orders: [await read("orders", 0), await read("orders", 1)],
      prices: await read("prices", 0),
      ends: (await shell(`${KCAT} -Q -t orders:0:-1 -t orders:1:-1 -t prices:0:-1 | sort`))
        .match(/\d+$/gm)!
        .map(Number),
      schema: await registry("/subjects/orders-value/versions/1"),
      acls: await shell(`${AS_ADMIN}; odradek acls list | sort`),
      group: await shell(`${AS_ADMIN}; odradek groups describe billing | grep orders | grep -cw 25`),
    };
  }

  async function awaitNextUpload(): Promise<void> {
    const sinceMs = Date.now();
    const isUploaded = async (): Promise<boolean> => {
      const { backup } = await deployment().status();
      return Date.parse(backup.remote.lastComplete) > sinceMs;
    };
    await eventually("the timer has uploaded a new backup", isUploaded, SLOW_MS);
  }

  const remoteFolders = async () => (await s3.rclone("lsf", "vault:kafka")).stdout.match(/\w+/g)!;
  const remoteFiles = async (folder: string) =>
    (await s3.rclone("lsf", "-R", "--files-only", "--format=pst", `vault:kafka/${folder}`)).stdout
      .split("\n")
      .toSorted();

  let before: Awaited<ReturnType<typeof contents>>;
  /** What a consumer that stores its own offsets has processed, by partition. */
  let processed: string[][];
  let lostBackup: { folder: string; files: string[] };

  test("a cluster is deployed", async () => {
    const site = deployment();
    site.env = { ...site.env, ...RCLONE_ENVIRONMENT };
    await site.init();
    site.edit((file) => (file.settings = { "log.cleaner.backoff.ms": 500 }));
    if (!IS_FULL) site.edit((file) => Object.assign(file, { security: true, registry: true }));
    expect(await site.deploy()).toMatchObject({ ok: true, changed: true });
  });

  test.runIf(IS_FULL)("it is secured while it runs", async () => {
    const site = deployment();
    site.edit((file) => (file.security = true));
    await site.deploy();
    site.edit((file) => (file.registry = true));
    expect(await site.succeed("deploy", "--close-plaintext", "--yes")).toContain("Keep a new copy of");
  });

  test("it has transactions, a compacted topic and schemas", async () => {
    await shell(`${AS_ADMIN}
      odradek topics create orders --partitions 2
      odradek topics create prices --partitions 1 --config cleanup.policy=compact --config segment.ms=100 \\
        --config min.cleanable.dirty.ratio=0
      echo "${PASSWORD}" | odradek users create shop
      odradek acls add --principal shop --operation All --topic orders --topic prices --transactional-id checkout
      for topic in payments debits credits; do odradek topics create $topic --partitions 1; done
      odradek acls add --principal shop --operation All --topic payments --topic debits --topic credits \\
        ${JOBS.map((name) => `--group ${name} --transactional-id ${name}`).join(" ")}
      mkdir ${SHOP}
      cp cluster-secrets/ca.pem ${SHOP}
      printf '%s\n' bootstrap.servers=${BOOTSTRAP} security.protocol=SASL_SSL ssl.ca.location=${SHOP}/ca.pem \\
        sasl.mechanism=SCRAM-SHA-512 sasl.username=shop "sasl.password=${PASSWORD}" >${SHOP}/kafka.properties
      ${PYTHON} ${packageRoot}/test/servers/transactions.py ${SHOP}/kafka.properties orders
      printf '%s\n' tea:1 rice:1 rice:2 rice:3 | ${KCAT} -P -t prices -K:
      seq 20000 | ${KCAT} -P -t payments
      odradek groups reset billing --topic orders --to-offset 25 --execute
      echo salt:1 | ${KCAT} -P -t prices -K:`);
    await registry("/subjects/orders-value/versions", `-d '${JSON.stringify({ schema: '"string"' })}'`);
    await eventually("prices is compacted", async () => (await read("prices", 0)).length === 3, SLOW_MS);
    before = await contents();
    expect(before.orders.map((records) => records.length)).toEqual([30, 30]);
    // One stops in the middle of a transaction, and the other just before a gap.
    processed = [await read("orders", 0, "-c 15"), await read("orders", 1, "-c 20")];
  });

  test("its timer backs it up to S3 under transactional load", async () => {
    const site = deployment();
    s3 = await startS3({ address: ADMIN_ADDRESS, launcher: site.network.admin() });
    await installRclone(site.server(1));
    writeFileSync(path("rclone.conf"), s3.rcloneConfig);
    site.edit((file) => (file.backup = { ...parse(BACKUP_SECTION).backup, ...QUICK_SCHEDULE }));
    expect(await shell(`${DEPLOY} 2>&1`)).not.toContain(s3.secretKey);
    await startJobs();
    await awaitNextUpload();
    expectJobsRunning();
    expect((await s3.rclone("lsf", "-R", "s3:backups")).stdout).not.toMatch(/orders|backup\.json/);
  });

  test("all servers are erased, and three commands bring it back from what the page says to keep", async () => {
    const site = deployment();
    await Promise.all(site.network.servers.map((server) => server.erase()));
    await stopJobs("SIGKILL");
    const kept = KEPT_FILES.map((name) => [path(name), readFileSync(path(name))] as const);
    for (const name of readdirSync(site.path)) if (name !== SHOP) rmSync(path(name), { recursive: true });
    for (const [file, content] of kept) {
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, content);
    }
    await Promise.all(site.network.servers.map((server) => server.boot()));
    await site.server(1).succeed("test ! -e /opt/kafka; test ! -e /mnt/backups");
    await installRclone(site.server(1));
    const [folder] = await remoteFolders();
    lostBackup = { folder, files: await remoteFiles(folder) };

    await shell(DOWNLOAD);
    await shell(DEPLOY_ANEW);
    // The timer copies the empty cluster, which must not count once the records are back.
    await awaitNextUpload();
    const restoreBeganMs = Date.now();
    await shell(RESTORE);
    const { local, remote } = (await site.status()).backup;
    expect([local, remote].filter(({ lastComplete }) => Date.parse(lastComplete) < restoreBeganMs)).toEqual([]);
    await shell(CHECK);
    expect(await contents()).toEqual(before);
  });

  test("no transaction is split, and the jobs resume exactly once with their old files", async () => {
    const restored = await expectBalanced();
    expect(restored).toBeGreaterThanOrEqual(JOBS.length);
    await startJobs();
    expect(await stopJobs("SIGTERM")).toEqual(JOBS.map(() => 0));
    const expected = restored + jobs.flatMap((job) => job.output.match(/^committed$/gm) ?? []).length;
    for (const topic of ["debits", "credits"])
      await eventually("the last commits are visible", async () => (await read(topic, 0)).length >= expected);
    expect(await expectBalanced()).toBe(expected);
  });

  test("a consumer goes on from its own offsets, and a producer with its transactional id", async () => {
    for (const [partition, records] of processed.entries()) {
      const next = Number.parseInt(records.at(-1)!) + 1;
      expect([...records, ...(await read("orders", partition, `-o ${next}`))]).toEqual(before.orders[partition]);
    }
    await shell(`${PYTHON} ${packageRoot}/test/servers/transactions.py ${SHOP}/kafka.properties orders`);
    expect(await read("orders", 0)).toHaveLength(60);
    expect(await registry("/subjects/prices-value/versions", `-d '${JSON.stringify({ schema: '"int"' })}'`)).toMatch(
      // 10,000 ids are skipped for each million offsets of the margin.
      /"id":[1-9]\d*0002\b/,
    );
  });

  test("backups go on, and the lost cluster's is intact", async () => {
    const site = deployment();
    await awaitNextUpload();
    await site.expectNoChange();
    await site.server(1).succeed("systemctl stop odradek-backup.timer odradek-backup");
    const recordsIn = async (folder: string): Promise<number> => {
      await shell(`odradek backup ${folder} --download vault:kafka/${folder} --rclone-config rclone.conf`);
      return JSON.parse(await shell(`odradek backup ${folder} --check --json`)).backup.contents.records;
    };
    const others = (await remoteFolders()).filter((folder) => folder !== lostBackup.folder);
    expect(others).toHaveLength(1);
    expect(await recordsIn(others[0]!)).toBeGreaterThan((await recordsIn(lostBackup.folder)) + 60);
    expect(await remoteFiles(lostBackup.folder)).toEqual(lostBackup.files);
  });
});
