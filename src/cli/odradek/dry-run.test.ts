// @tier gate
import { expect, test } from "vitest";
import { commandsBelow, simulatedCommands } from "../../../test/support/commands/simulated-commands.ts";
import { program } from "../../../test/support/commands/whole-program.ts";

/** A new command must either take --dry-run or be named here. `zk` passes its words on to ZooKeeper's shell. */
const DELETES_NOTHING = [
  / (list|describe|show|check|create|current|use|register|add|set|set-password|config|compatibility|find-hanging|accept)$/,
  /^(up|down|logs|produce|consume|registry|init|status|doctor|console|verify|export|zk|completion|__complete)$/,
  // A follower is a service. It repeats the source's deletions, and its directory keeps those records.
  /^standby (status|rescue|follow|reopen)$/,
  /^fault (?!reset)/,
];

test("every command that deletes or moves data takes --dry-run", () => {
  const lacking = commandsBelow(program)
    .filter(([name]) => !DELETES_NOTHING.some((pattern) => pattern.test(name)))
    .filter(([, { options }]) => !options.some(({ long }) => long === "--dry-run"));
  expect(lacking.map(([name]) => name)).toEqual([]);
});

test("--dry-run sets --plan wherever that exists", () => {
  const planning = commandsBelow(program).filter(([, { options }]) => options.some(({ long }) => long === "--plan"));
  expect(planning.length).toBeGreaterThan(0);
  for (const [name, { options }] of planning)
    expect(
      options.find(({ long }) => long === "--dry-run"),
      `odradek ${name}`,
    ).toMatchObject({ implied: { plan: true } });
});

const VIEWS = [
  "topics describe",
  "groups describe g h",
  "users list",
  "acls list",
  "quotas list",
  "backup BACKUP --list",
];

test("a dry run succeeds and changes nothing, and the same line without it does", async () => {
  const { world, odradek, succeed } = await simulatedCommands(2);
  for (const line of [
    "topics create t --replica-assignment 1",
    "topics create old -p 1",
    "produce t",
    "produce old",
    "groups reset g --topic t --to-earliest --execute",
    "groups reset h --topic t --to-earliest --execute",
    "users create ann --password-file PASSWORD",
    "acls add --principal ann --operation Read --topic other",
    "quotas set --user ann producer_byte_rate=1M",
    "backup BACKUP",
  ])
    await succeed(line);
  const state = async () => {
    const views = [];
    for (const view of VIEWS) views.push((await odradek(`${view} --json`)).stdout);
    return views;
  };
  let current = await state();
  for (const [line, preview] of [
    ["topics delete old", "would delete topic old"],
    ["backup BACKUP --keep 1s", "Would prune nothing"],
    ["restore BACKUP --topic t --as copy", /would/i],
    ["backup BACKUP --keep 1s", "Would prune up to 1 record of old"],
    ["groups reset g --topic t --to-latest --execute", /g +t +0 +1/],
    ["groups delete g --offsets --topic t", "would delete the offset of t-0"],
    ["groups delete --regex h", "would delete group h"],
    ["set-aside restore ENTRY --topic t", "Would write 1 record"],
    ["topics trim t --all", "would delete offsets 0 to 1"],
    ["rebalance --drain 1 --execute", "without --dry-run"],
    ["topics alter t -r 2 -p 2 --set retention.ms=1000", "would change topic t"],
    ["users delete ann", "would delete user ann"],
    ["acls remove --principal ann --yes --allow-open", "User:ann"],
    ["quotas remove --user ann", "producer_byte_rate"],
  ] as const) {
    const before = current;
    expect(await succeed(`${line} --dry-run`), `odradek ${line}`).toMatch(preview);
    expect(await state(), `odradek ${line}`).toEqual(before);
    await succeed(line);
    await world.run({ forMs: 1000 });
    current = await state();
    expect(current, `odradek ${line}`).not.toEqual(before);
  }
});

test("the JSON of a dry run cannot be taken for that of a change", async () => {
  const { odradek, succeed } = await simulatedCommands();
  await succeed("topics create t -p 1");
  await succeed("groups reset g --topic t --to-earliest --execute");
  for (const line of [
    "groups delete g --offsets --topic t",
    "set-aside restore ENTRY --topic t",
    "topics alter t -p 2",
    "rebalance --cancel",
    "topics delete t",
  ]) {
    expect((await odradek(`${line} --json --dry-run`)).stdout, `odradek ${line}`).toContain('"dryRun":true');
    expect(await succeed(`${line} --json`), `odradek ${line}`).not.toContain("dryRun");
  }
});

test("a pattern spares the topics of the cluster and of a registry, whatever its topic is called", async () => {
  const { odradek, succeed } = await simulatedCommands();
  for (const name of ["_schemas", "types", "connect_offsets"])
    await succeed(`topics create ${name} -p 1 -c cleanup.policy=compact`);
  await succeed('produce types --key {"keytype":"SCHEMA","subject":"s","version":1,"magic":1}');
  await succeed("produce connect_offsets --key k --transactional-id x");
  await succeed("groups reset g --topic types --to-earliest --execute");
  expect(await odradek("topics delete --regex .*")).toMatchObject({
    code: 0,
    stdout: "deleted topic connect_offsets\n",
    stderr: expect.stringContaining("kept topic __consumer_offsets"),
  });
  expect(await succeed("topics list --internal")).toBe("__consumer_offsets\n__transaction_state\n_schemas\ntypes\n");
  expect(await succeed("topics delete _schemas")).toBe("deleted topic _schemas\n");
});
