// @tier release
import { Command } from "commander";
import { expect, test } from "vitest";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { hasRestoreMark } from "../../kafka/marks/marks.ts";
import { addRestore } from "../../cli/odradek/maintenance/restore.ts";
import { encodeJson, requireManifest } from "../backup/format/manifest.ts";

/**
 * On a repeated run, every option takes effect or is refused.
 *
 * Copy 2 of topic t has the records a to h, of which the source has deleted a and b. Copy 1 has A to H.
 * An outcome gives each topic's records, with "|" where the group goes on, and "kept" if it has no retention limits.
 */

/** The run fails and changes no record or offset. The first run's command still works. */
const REFUSED = "refused";
/** The run succeeds and changes nothing. */
const UNCHANGED = "unchanged";
const WHOLE = "t=cde|fgh";
const INCOMPLETE = "--allow-incomplete";
const FIRST_MS = Date.parse("2100-01-01T00:00:00Z");
const UNTIL_G = "--until 2100-01-01T00:00:06Z --until-offset t-0=7";

type Row = [first: string, second: string, afterFinished: string, afterInterrupted?: string];

const ALL = "--no-skip-deleted";
const WITH_DELETED = "t=abcde|fgh";

const ANY_RESTORE: Row[] = [
  ["", "", WHOLE],
  ["", "--throttle 1M", WHOLE],
  ["", "--dry-run", UNCHANGED],
  ["--dry-run", "", WHOLE],
  ["", "--metadata-only", UNCHANGED, REFUSED],
  ["--metadata-only", "", WHOLE],
  ["", "--keep-records", `${WHOLE} kept`],
  ["--keep-records", "", `${WHOLE} kept`, WHOLE],
  ["", "--skip-deleted", WHOLE],
  [ALL, "", REFUSED],
  ["", ALL, REFUSED],
  [ALL, ALL, WITH_DELETED],
  ["", "--copy 1", REFUSED],
  ["", "--as u", `${WHOLE}, u=cdefgh`, "t unfinished, u=cdefgh"],
  ["--as u", "", `${WHOLE}, u=cdefgh`, `${WHOLE}, u unfinished`],
  ["", "--topic other", `other=12345678, ${WHOLE}`],
];

const INTO_ANOTHER_CLUSTER: Row[] = [
  ...ANY_RESTORE,
  [UNTIL_G, "", REFUSED, WHOLE],
  [UNTIL_G, UNTIL_G, "t=cde|fg"],
  ["", UNTIL_G, REFUSED, "t=cde|fg"],
  ["", "--copy 2", WHOLE],
  ["--copy 1", "", REFUSED],
  ["--as u", "--as u", "u=cdefgh"],
  ["--as u", "--as v", "u=cdefgh, v=cdefgh", "u unfinished, v=cdefgh"],
  ["--as u", "--as u --copy 1", REFUSED],
  ["--topic other", "", `other=12345678, ${WHOLE}`, `other unfinished, ${WHOLE}`],
  ["", "--partition 0", REFUSED],
  ["", "--append", REFUSED],
  ["", INCOMPLETE, WHOLE],
  ["", "--whole-transactions", WHOLE],
  ["", "--no-whole-transactions", WHOLE],
  ["--offset-gap 0", "--offset-gap 0", WHOLE],
  ["", "--offset-gap 5", WHOLE],
];

/** The group's newest offset, at g, was deferred. */
const FROM_AN_INCOMPLETE_BACKUP: Row[] = [
  [INCOMPLETE, "", REFUSED],
  [INCOMPLETE, "--whole-transactions", REFUSED],
  [INCOMPLETE, `${INCOMPLETE} --newest-offsets`, "t=cdef|gh"],
];

const REFILLS: Row[] = [
  ...ANY_RESTORE,
  ["", UNTIL_G, REFUSED],
  ["", "--partition 0", WHOLE],
  ["--partition 0", "", WHOLE],
  ["--partition 0", "--partition 1", REFUSED],
  ["", "--append", WHOLE, "t=|cdefgh"],
  ["--append", "", "t=|cdefgh"],
];

const TABLES = {
  "original offsets": [...INTO_ANOTHER_CLUSTER, ["", "--keep-offsets", WHOLE]],
  "new offsets": [...INTO_ANOTHER_CLUSTER, ["", "--keep-offsets", REFUSED]],
  "incomplete backup": FROM_AN_INCOMPLETE_BACKUP,
  refill: REFILLS,
};

async function setUp(kind: string) {
  if (kind === "new offsets") renumberRestores();
  const isRefill = kind === "refill";
  const settings = ["unclean.leader.election.enable=true"];
  const clusters = await backupClusters(isRefill ? { source: 2, target: 0, settings } : {});
  const { source, target, world, operator, brokers, put } = clusters;
  const cluster = isRefill ? source : target;
  const remove = async ({ admin }: typeof source, topics: string[]) => {
    if (topics.length > 0) await world.settle(admin.cluster.deleteTopics(topics));
    await world.run({ forMs: 500 });
  };
  const create = async (topic: string, keys: string) => {
    await source.succeed(`topics create ${topic} --replica-assignment ${isRefill ? 2 : 1}`);
    for (const [n, key] of keys.split("").entries())
      await source.write(topic, key.padEnd(900, "."), 0, FIRST_MS + 1000 * n);
    await source.succeed("backup /b");
  };
  await world.settle(source.admin.cluster.createTopic({ name: "__consumer_offsets", assignment: [[1]] }));
  await create("t", "ABCDEFGH");
  await remove(source, ["t"]);
  await create("t", "abcdefgh");
  await world.settle(deletePartitionRecords(source.admin.client, [{ topic: "t", partition: 0, offset: 2 }], 5000));
  await source.commit("g", "t", 5);
  await create("other", "12345678");
  if (kind === "incomplete backup") {
    const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
    manifest.topics[1].groups[0].newer = 6;
    put("/b/backup.json", encodeJson(manifest));
  }

  const reset = async () => {
    await remove(
      cluster,
      (await cluster.topics()).filter((name) => !isRefill || name !== "t"),
    );
    if (!isRefill) return;
    await brokers.stop(2);
    brokers.replace(2);
    await brokers.start(2);
    await world.run({ forMs: 2000 });
    const changes = Object.keys(await source.configs("t")).map((name) => ({ kind: "delete" as const, name }));
    await world.settle(source.admin.cluster.alterConfigs({ type: "topic", name: "t" }, changes));
    await source.commit("g", "t", 5);
  };
  const recordsOf = async (topic: string) => {
    const records = await cluster.records(topic);
    const keys = records.map(({ key }) => String(key));
    const offset = new RegExp(`\\b${topic}-0@(\\d+)`).exec(await cluster.offsets("g"))?.[1];
    const read = records.filter((one) => one.offset < Number(offset)).length;
    return `${topic}=${(offset === undefined ? keys : keys.toSpliced(read, 0, "|")).join("")}`;
  };
  const outcomeOf = async (topic: string) => {
    const configs = await cluster.configs(topic);
    if (hasRestoreMark(configs)) return `${topic} unfinished`;
    return (await recordsOf(topic)) + (configs["retention.ms"] === "-1" ? " kept" : "");
  };
  const ofAll = async (describe: typeof recordsOf) => {
    const parts: string[] = [];
    for (const topic of (await cluster.topics()).toSorted()) parts.push(await describe(topic));
    return parts.join(", ");
  };
  const interrupt = async (command: string) => {
    void cluster.begin(`${command} --throttle 1K`);
    await world.run({ forMs: 2500 });
    // The throttle also counts a gap's markers, which a refill reads first.
    for (let step = 0; step < 10 && !/=\|?\w/.test(await ofAll(recordsOf)); step++) await world.run({ forMs: 100 });
    operator.kill();
    expect(await ofAll(outcomeOf)).toContain("unfinished");
    expect(await ofAll(recordsOf)).toMatch(/=\|?\w/);
  };
  return { cluster, reset, interrupt, records: () => ofAll(recordsOf), outcome: () => ofAll(outcomeOf) };
}

const commandOf = (options: string): string => `restore /b --topic t ${options}`.trim();
const RUNS = Object.entries(TABLES).flatMap(([kind, rows]) =>
  ["finished", "interrupted"].map((ending) => ({ kind, ending, rows })),
);

test.each(RUNS)("$kind: options change after a run that was $ending", async ({ kind, ending, rows }) => {
  const { cluster, reset, interrupt, records, outcome } = await setUp(kind);
  for (const [first, second, afterFinished, afterInterrupted = afterFinished] of rows) {
    const label = `"${first}", then "${second}"`;
    const writesRecords = !/--dry-run|--metadata-only/.test(first);
    const isInterrupted = ending === "interrupted" && writesRecords;
    const expected = isInterrupted ? afterInterrupted : afterFinished;
    await reset();
    await (isInterrupted ? interrupt : cluster.odradek)(commandOf(first));
    const before = [await records(), await outcome()];

    const dry = await cluster.odradek(`${commandOf(second)} --dry-run`);
    expect.soft([await records(), await outcome()], label).toEqual(before);
    const { code, stdout, stderr } = await cluster.odradek(commandOf(second));
    const countsOf = (text: string) => text.match(/\d+ (topic|record|group)/g);
    const needsConsent = code === "ERR_USAGE" && stderr.includes("--yes");
    if (needsConsent) expect.soft(dry.stderr, label).toContain("This restore replaces topic t");
    else expect.soft([dry.code, countsOf(dry.stdout)], label).toEqual([code, countsOf(stdout)]);

    expect.soft(String(code), `${label}\n${stderr}`).toMatch(expected === REFUSED ? /^(1|[A-Z_]+)$/ : /^0$/);
    if (expected === REFUSED || expected === UNCHANGED) {
      expect.soft(await records(), label).toBe(before[0]);
      await cluster.succeed(commandOf(first));
    } else expect.soft(await outcome(), label).toBe(expected);
  }
});

test("the tables have every option that decides what a running cluster gets", () => {
  const program = new Command();
  addRestore(program, "/nowhere", async () => {});
  const ofConnection =
    /^--(bootstrap.*|command-config|server-config|dir|file|json|profile|ssh-option|sudo-password-file|timeout|zookeeper)$/;
  const forReplacing = ["--yes", "--save-to"];
  const covered = new Set([...Object.values(TABLES).flat(2).join(" ").split(" "), ...forReplacing]);
  const names = program.commands[0].options.map(({ long }) => long).filter((name) => !ofConnection.test(name));
  expect(names.filter((name) => !covered.has(name))).toEqual([]);
});
