import { Command } from "commander";
import { beforeAll, describe, expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { writeFailureFiles } from "../../../test/support/commands/failure-files.ts";
import { casesAt, CONDITIONS, FAILURES } from "../../../test/support/commands/failure-table.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { reportFailure } from "../io/advice.ts";
import { addAcls } from "./access/acls.ts";
import { addQuotas } from "./access/quotas.ts";
import { addUsers } from "./access/users.ts";
import { addConsume } from "./data/consume.ts";
import { addGroups } from "./data/groups.ts";
import { addProduce } from "./data/produce.ts";
import { addTopics } from "./data/topics.ts";
import { addTransactions } from "./data/transactions.ts";
import { addVerify } from "./health/verify.ts";
import { addBackup } from "./maintenance/backup.ts";
import { addRestore } from "./maintenance/restore.ts";
import { addRebalance } from "./maintenance/rebalance.ts";
import { addRetention } from "./maintenance/retention.ts";
import { addSetAside } from "./maintenance/set-aside.ts";
import { program } from "./program.ts";

function namesBelow(parent: Command): string[] {
  return parent.commands.flatMap((command) =>
    command.commands.length === 0 ? [command.name()] : namesBelow(command).map((name) => `${command.name()} ${name}`),
  );
}

test("failure-table.ts has a case or a reason for every command and condition", () => {
  expect(Object.keys(FAILURES).toSorted()).toEqual(namesBelow(program).toSorted());
  for (const [name, row] of Object.entries(FAILURES))
    for (const condition of CONDITIONS) expect([row[condition]].flat()[0], `${name}: ${condition}`).toBeTruthy();
});

const CLIENTS = [
  addAcls,
  addBackup,
  addRestore,
  addConsume,
  addGroups,
  addProduce,
  addQuotas,
  addRebalance,
  addRetention,
  addSetAside,
  addTopics,
  addTransactions,
  addUsers,
  addVerify,
];

async function* oneLine() {
  yield Buffer.from("a\n");
}

async function setUp(condition: string) {
  const { world, clientNode } = await SimulatedBrokers.start(1, [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
    "auto.create.topics.enable=false",
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
  ]);
  const { host } = clientNode;
  const wordsOf = await world.settle(writeFailureFiles(host.disk, "/files"));
  const odradek = async (line: string, port = 9092) => {
    const printed = new PrintedIo(host);
    const io = Object.assign(new PrintedToolIo(host), printed, { input: oneLine() });
    let code;
    const parser = new Command("odradek").exitOverride();
    for (const add of CLIENTS)
      add(parser, "/nowhere", async (command) => void (code = await world.settle(command(io))));
    await parser
      .parseAsync(wordsOf(`${line} --bootstrap kafka1:${port} --timeout 3000`), { from: "user" })
      .catch((error) => (code = reportFailure(io, error)));
    return { code, stdout: printed.stdout, stderr: printed.stderr };
  };
  const everything = "--principal * --operation All --cluster --topic * --group * --transactional-id *";
  const denials = [`acls add ${everything}`, `acls add ${everything} --deny --host ${clientNode.address}`];
  for (const line of [
    "topics create t --partitions 1",
    "produce t --transactional-id x",
    "groups reset g --topic t --to-earliest --execute",
    "backup BACKUP",
    ...(condition === "denied" ? denials : []),
  ]) {
    const { code, stderr } = await odradek(line);
    expect(code, `${line}: ${stderr}`).toBe(0);
    await world.run({ forMs: 200 });
  }
  return (line: string) => odradek(line, condition === "unreachable" ? 9 : 9092);
}

describe.each(["missing", "unreachable", "denied"])("%s", (condition) => {
  let odradek;
  beforeAll(async () => void (odradek = await setUp(condition)));

  for (const { line, code, message } of casesAt("simulated").filter((one) => one.condition === condition)) {
    test(`odradek ${line}`, async () => {
      const ended = await odradek(line);
      expect(ended).toMatchObject({ code, stderr: expect.stringMatching(message) });
    });
  }
});
