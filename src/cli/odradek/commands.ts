import type { Command } from "commander";
import { hideSecrets } from "../../lib/text/secrets.ts";
import { DEFAULT_DIRECTORY } from "../../run/local-cluster/node-paths.ts";
import { addTimeNotices } from "../options/time-notices.ts";
import { meaningsOf } from "./aliases.ts";
import type { RunAdmin } from "./cluster-command.ts";
import { addClusterNotices } from "./cluster-notice.ts";
import { addExamples } from "./examples.ts";
import { addHelpGroups } from "./help-groups.ts";
import { administering, io, streaming } from "./running.ts";

type Declare = (program: Command, directory: string, run: RunAdmin) => void;

function streamed(declare: (program: Command, directory: string, run: typeof streaming) => void): Declare {
  return (program, directory) => declare(program, directory, streaming);
}

function withoutDirectory(declare: (program: Command, run: RunAdmin) => void): Declare {
  return (program, _directory, run) => declare(program, run);
}

/** The commands by their headings in the help. Each key lists the names that one module declares. */
const COMMANDS: Readonly<Record<string, Readonly<Record<string, () => Promise<Declare>>>>> = {
  "Run a local cluster:": {
    up: async () => (await import("./local/up-command.ts")).addUp,
    down: async () => (await import("./local/down-command.ts")).addDown,
    logs: async () => (await import("./local/logs-command.ts")).addLogs,
    fault: async () => (await import("./local/fault.ts")).addFault,
    fresh: async () => (await import("./local/fresh-command.ts")).addFresh,
  },
  "Choose a cluster:": {
    profile: async () => withoutDirectory((await import("./profile.ts")).addProfile),
  },
  "Work with topics and records:": {
    topics: async () => (await import("./data/topics.ts")).addTopics,
    "apply export": async () => (await import("./data/apply.ts")).addApply,
    produce: async () => streamed((await import("./data/produce.ts")).addProduce),
    consume: async () => streamed((await import("./data/consume.ts")).addConsume),
    groups: async () => (await import("./data/groups.ts")).addGroups,
    transactions: async () => (await import("./data/transactions.ts")).addTransactions,
    schemas: async () => (await import("./registry/schemas.ts")).addSchemas,
    registry: async () => (await import("./registry/registry.ts")).addRegistry,
  },
  "Deploy to servers:": {
    "init deploy restart destroy": async () =>
      withoutDirectory((await import("./servers/deploy-commands.ts")).addDeployCommands),
  },
  "Inspect a cluster:": {
    "status doctor": async () => (await import("./health/commands.ts")).addStatusAndDoctor,
    console: async () => (await import("./console/console.ts")).addConsole,
    verify: async () => (await import("./health/verify.ts")).addVerify,
    zk: async () => (await import("./maintenance/zk-command.ts")).addZk,
  },
  "Move, back up and recover data:": {
    rebalance: async () => (await import("./maintenance/rebalance.ts")).addRebalance,
    backup: async () => (await import("./maintenance/backup.ts")).addBackup,
    restore: async () => (await import("./maintenance/restore.ts")).addRestore,
    standby: async () => (await import("./maintenance/standby.ts")).addStandby,
    recover: async () => (await import("./maintenance/recover.ts")).addRecover,
    retention: async () => (await import("./maintenance/retention.ts")).addRetention,
    "set-aside": async () => (await import("./maintenance/set-aside.ts")).addSetAside,
  },
  "Control access:": {
    users: async () => (await import("./access/users.ts")).addUsers,
    acls: async () => (await import("./access/acls.ts")).addAcls,
    quotas: async () => (await import("./access/quotas.ts")).addQuotas,
  },
};

/** Loading all commands takes longer than running most. So if `word` names one, this loads only its module. */
export async function addCommands(program: Command, word = ""): Promise<void> {
  const all = Object.entries(COMMANDS).flatMap(([heading, modules]) =>
    Object.entries(modules).map(([names, load]) => ({ heading, names: names.split(" "), load })),
  );
  const named = all.find(({ names }) => meaningsOf(word).some((name) => names.includes(name)));
  for (const { heading, load } of named === undefined ? all : [named])
    (await load())(program.commandsGroup(heading), DEFAULT_DIRECTORY, administering);
  program.commandsGroup("Get help:");
  if (named === undefined) (await import("./completion/command.ts")).addCompletion(program);
  program.helpCommand("help [command]", "show a command's options and examples");
  addExamples(program);
  addHelpGroups(program);
  addClusterNotices(program, io.err);
  addTimeNotices(program, io.err);
  // Set last, so that subcommands do not inherit them. Names alone leave room for the descriptions.
  program.configureHelp({ subcommandTerm: (command) => command.name() });
  program.configureOutput({
    outputError(text, write) {
      write(hideSecrets(text));
      if (text.includes("unknown option")) write("Options go after the command: odradek topics list --profile NAME");
    },
  });
}
