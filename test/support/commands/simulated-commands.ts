import { PassThrough } from "node:stream";
import { Command } from "commander";
import { PrintedIo } from "./admin-io.ts";
import { writeFailureFiles } from "./failure-files.ts";
import { PrintedToolIo } from "./tool-io.ts";
import { SimulatedBrokers } from "../simulated/simulated-brokers.ts";
import { reportFailure } from "../../../src/cli/io/advice.ts";
import { addAcls } from "../../../src/cli/odradek/access/acls.ts";
import { addQuotas } from "../../../src/cli/odradek/access/quotas.ts";
import { addUsers } from "../../../src/cli/odradek/access/users.ts";
import { addApply } from "../../../src/cli/odradek/data/apply.ts";
import { addConsume } from "../../../src/cli/odradek/data/consume.ts";
import { addGroups } from "../../../src/cli/odradek/data/groups.ts";
import { addProduce } from "../../../src/cli/odradek/data/produce.ts";
import { addTopics } from "../../../src/cli/odradek/data/topics.ts";
import { addTransactions } from "../../../src/cli/odradek/data/transactions.ts";
import { addVerify } from "../../../src/cli/odradek/health/verify.ts";
import { addBackup } from "../../../src/cli/odradek/maintenance/backup.ts";
import { addRestore } from "../../../src/cli/odradek/maintenance/restore.ts";
import { addRebalance } from "../../../src/cli/odradek/maintenance/rebalance.ts";
import { addRetention } from "../../../src/cli/odradek/maintenance/retention.ts";
import { addSetAside } from "../../../src/cli/odradek/maintenance/set-aside.ts";

/** The commands that have no subcommands, by their full names. */
export function commandsBelow(parent: Command, prefix = ""): [string, Command][] {
  return parent.commands.flatMap((command): [string, Command][] => {
    const name = prefix + command.name();
    return command.commands.length === 0 ? [[name, command]] : commandsBelow(command, `${name} `);
  });
}

const CLIENTS = [
  addAcls,
  addApply,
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

async function* oneLine(text: string) {
  yield Buffer.from(`${text}\n`);
}

/** Runs command lines against simulated brokers. The input of each is one line. */
export async function simulatedCommands(brokerCount = 1, settings: readonly string[] = []) {
  // apply loads this at its first use, and simulated time would run on meanwhile.
  await import("../../../src/apply/file/text.ts");
  const brokers = await SimulatedBrokers.start(brokerCount, [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
    "auto.create.topics.enable=false",
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
    ...settings,
  ]);
  const { world, clientNode } = brokers;
  const { host } = clientNode;
  const wordsOf = await world.settle(writeFailureFiles(host.disk, "/files"));
  const odradek = async (line: string, { port = 9092, input = "a", isTerminal = false } = {}) => {
    const printed = new PrintedIo(host);
    const io = Object.assign(new PrintedToolIo(host), printed, {
      input: oneLine(input),
      terminal: isTerminal ? new PassThrough() : undefined,
    });
    let code;
    const parser = new Command("odradek").exitOverride();
    for (const add of CLIENTS)
      add(
        parser,
        "/nowhere",
        async (command: (given: typeof io) => Promise<number>) => void (code = await world.settle(command(io))),
      );
    const bootstrap = line.includes("--bootstrap") ? "" : ` --bootstrap kafka1:${port}`;
    await parser
      .parseAsync(wordsOf(`${line}${bootstrap} --timeout 3000`), { from: "user" })
      .catch((error) => (code = reportFailure(io, error)));
    return { code, stdout: printed.stdout + io.stdout, stderr: printed.stderr };
  };
  /** Returns the output of a command that must succeed. */
  const succeed = async (line: string, input = "a") => {
    const { code, stdout, stderr } = await odradek(line, { input });
    if (code !== 0) throw new Error(`${line}: ${stderr}`);
    await world.run({ forMs: 200 });
    return stdout;
  };
  return { brokers, world, clientNode, odradek, succeed };
}
