import { Help, type Command } from "commander";

/** Sorts the options in each command's help by task. Those that no group names stay under "Options:". */

type Groups = Readonly<Record<string, string>>;

const BY_COMMAND: Readonly<Record<string, Groups>> = {
  backup: {
    "Take a backup:":
      "--topic --throttle --keep --dry-run --release --whole-transactions --no-whole-transactions --without-zookeeper",
    "Keep a copy elsewhere:": "--remote --download --rclone-config",
    "Inspect a backup:": "--check --list --versions",
    "Monitor scheduled backups:": "--max-age --stop-monitoring",
  },
  restore: {
    "Choose what to restore:":
      "--topic --as --copy --until --until-offset --skip-deleted --no-skip-deleted --keep-records --metadata-only",
    "Offsets:": "--keep-offsets --offset-gap",
    "Replace a topic:": "--yes --save-to",
    "Refill lost partitions:": "--partition --append",
    "Use a backup that did not finish:":
      "--whole-transactions --no-whole-transactions --allow-incomplete --newest-offsets",
  },
};
export const CONNECTION_HEADING = "Connect to a cluster:";
const CLIENT_FLAGS =
  "--profile --bootstrap --bootstrap-server --zookeeper --dir --command-config --server-config --zookeeper-config";
const SSH_FLAGS = "--file --ssh-option --sudo-password-file";

export function addHelpGroups(parent: Command, byCommand = BY_COMMAND): void {
  for (const command of parent.commands) {
    const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
    // In other commands, --dir and --file name no cluster to connect to.
    const connection = has("--ssh-option") ? `${CLIENT_FLAGS} ${SSH_FLAGS}` : CLIENT_FLAGS;
    if (has("--ssh-option") || has("--command-config"))
      groupOptions(command, { ...byCommand[command.name()], "Options:": "", [CONNECTION_HEADING]: connection });
    addHelpGroups(command, {});
  }
}

function groupOptions(command: Command, groups: Groups): void {
  const headings = Object.keys(groups);
  for (const option of command.options) {
    const heading = headings.find((one) => groups[one]?.split(" ").includes(option.long ?? option.flags));
    if (heading !== undefined) option.helpGroup(heading);
  }
  // Commander would begin with the group of the first option, which is the connection's.
  command.configureHelp({
    groupItems(all, visible, headingOf) {
      const found = new Help().groupItems(all, visible, headingOf);
      return new Map([...found].toSorted(([a], [b]) => headings.indexOf(a) - headings.indexOf(b)));
    },
  });
}
