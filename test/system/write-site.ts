import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { createAuthority } from "../../src/host/tls/certificates.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { storedSite, type StoredSite } from "./stored-site.ts";

export const BULK = Array.from({ length: 3000 }, (_, n) => `${n} ${"x".repeat(200)}\n`).join("");
export const RETENTION_MS = "7654321000000";
export const RECORDS = "consume jobs latest payments --to-end --json";
/** The fixture's expected.json has what the release printed for each of these. */
export const QUERIES = {
  cluster: ["users list", "acls list", "quotas list", "groups describe readers", "groups describe workers"],
  backup: ["backup backup --list", "backup backup --versions"],
};

/** Nothing expires, so that the fixture opens in any year. */
export async function startLasting(site: StoredSite): Promise<void> {
  await site.start("--secure", "--nodes=1");
  await site.stop();
  const validity = { notBefore: new Date("2020-01-01"), notAfter: new Date("2120-01-01") };
  const authority = await createAuthority({ subject: "CN=Odradek CA", ...validity });
  site.edit("odradek-data/odradek.secrets.json", (text) => JSON.stringify({ ...JSON.parse(text), authority }));
  site.removeCertificates();
  const settings = [
    "log.retention.ms=-1",
    "offsets.retention.minutes=52560000",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "log.cleaner.backoff.ms=500",
    "log.retention.check.interval.ms=500",
  ];
  site.edit("odradek-data/node-1/config/server.properties", (text) => `${text}${settings.join("\n")}\n`);
  await site.start();
}

async function writeTopics(site: StoredSite): Promise<void> {
  const { odradek } = site;
  for (const [topic, records] of Object.entries({ jobs: "j0\nj1\nj2\n", bulk: BULK, dropped: "gone\n" })) {
    await odradek(`topics create ${topic} -p 1 --config retention.ms=${RETENTION_MS}`);
    await odradek(`produce ${topic}`, records);
  }
  const compacted = ["cleanup.policy=compact", "segment.bytes=100", "min.cleanable.dirty.ratio=0"];
  await odradek(`topics create latest -p 1 --config ${compacted.join(" --config ")}`);
  for (const value of ["a1", "a2", "b1"])
    await odradek("produce latest --json", JSON.stringify({ key: value[0], value }));
  await expect.poll(() => odradek("consume latest --to-end"), { timeout: 60_000 }).toBe("a2\nb1\n");
  await odradek("topics create payments -p 1");
  await pay(site, "commit");
  await pay(site, "abort");
}

/** Writes one record in a transaction, after it has aborted any that is open. */
export async function pay(site: StoredSite, end: "commit" | "abort" | "open"): Promise<void> {
  const producer = site.kafkajs().producer({ transactionalId: "payer", transactionTimeout: 900_000 });
  await producer.connect();
  try {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "payments", messages: [{ value: end }] });
    if (end !== "open") await transaction[end]();
  } finally {
    await producer.disconnect();
  }
}

async function writeUsersAndGroups({ odradek, at, bootstrap }: StoredSite, release: string): Promise<void> {
  const admin = at("odradek-data/clients/admin.properties");
  await odradek("users create alice", "alice-secret\n");
  await odradek("acls add --principal alice --consumer --topic jobs --group workers");
  await odradek("quotas set --user alice consumer_byte_rate=1000000");
  await odradek(`profile create admin --bootstrap ${bootstrap} --command-config ${admin}`);
  const login = "--user alice --tls-ca odradek-data/clients/ca.pem";
  await odradek(`profile create alice --bootstrap ${bootstrap} ${login}`, "alice-secret\n");
  await odradek("groups reset readers --topic jobs --to-offset 2 --execute");
  const config = "--alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest";
  const args = ["--bootstrap-server", bootstrap, "--command-config", admin, ...config.split(" ")];
  expect(await run(join(release, "bin/kafka-configs.sh"), args)).toMatchObject({ code: 0 });
  expect(await odradek("consume jobs --share-group workers --max 1")).toBe("j0\n");
}

async function writeBackupsAndMarks({ odradek, attempt, at }: StoredSite): Promise<void> {
  const backUp = () => odradek(`backup backup --keep 1ms --remote ${at("remote")}`);
  await backUp();
  await odradek("topics delete dropped");
  await expect.poll(backUp, { timeout: 60_000 }).toContain("Pruned 1 record ");

  await odradek("restore backup --topic jobs --as finished");
  const killed = await attempt("restore backup --topic bulk --as unfinished --throttle 50K", "", {
    NODE_OPTIONS: `--import=${join(packageRoot, "test/support/harness/kill-at.mjs")}`,
    KILL_AT: "[KM]iB copied",
  });
  expect(killed).toMatchObject({ code: null });
  await odradek("topics alter bulk --set retention.ms=-1");
  await odradek("restore backup --metadata-only --topic bulk");
}

/** Has a release write the site of format 5 that released-site.test.ts describes. */
export async function writeSite(release: string, fixture: string): Promise<void> {
  const site = await storedSite(release);
  await startLasting(site);
  await writeTopics(site);
  await writeUsersAndGroups(site, release);
  await writeBackupsAndMarks(site);
  await pay(site, "open");
  const expected = { writtenMs: Date.now(), records: await site.odradek(RECORDS) };
  for (const line of Object.values(QUERIES).flat()) expected[line] = JSON.parse(await site.odradek(`${line} --json`));
  writeFileSync(site.at("expected.json"), JSON.stringify(expected));
  await site.odradek("profile use admin");
  await site.stop();
  await site.pack(fixture);
}
