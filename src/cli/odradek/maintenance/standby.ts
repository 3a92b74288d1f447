import { InvalidArgumentError, Option, type Command } from "commander";
import { offsetGapOption } from "../offset-gap.ts";
import { STANDBY_TIMES } from "../../../admin/standby-times.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { installationDirectory } from "../../../run/node/installed/files.ts";
import { backupDirectory } from "../../backup/transfer.ts";
import { dryRunOption } from "../../options/dry-run.ts";
import { duration, durationWithUnit } from "../../options/quantities.ts";
import { savedSourceName, sourceNameOf } from "../../standby/source.ts";
import { runStandby, type StandbyArguments, type StandbyCommand } from "../../standby/standby.ts";
import { addBootstrapOptions } from "../bootstrap-options.ts";
import { collect, type RunAdmin } from "../cluster-command.ts";
import { addFileOptions, withDeployer } from "../servers/deploy-commands.ts";
import { subjectOptions } from "../subject.ts";
import { rate } from "./moves.ts";

const SOURCE_OPTIONS = ["from", "fromBootstrap", "fromZookeeper", "fromProfile", "fromCommandConfig"];

const TIMEOUT_MS = 10_000;

export function addStandby(program: Command, directory: string, run: RunAdmin): void {
  const standby = program
    .command("standby")
    .description("let a cluster at a second site follow another, and take over");
  const command = (name: StandbyCommand, description: string): Command =>
    addFileOptions(addBootstrapOptions(standby.command(`${name} <directory>`).description(description), directory))
      .option("--zookeeper <host:port,.../chroot>", "the standby's ZooKeeper")
      .addOption(
        new Option("--server-config <file>", "connect and log in as the broker with this server.properties").conflicts([
          "dir",
          "zookeeper",
        ]),
      )
      .option("--timeout <duration>", "how long to wait for either cluster", duration, TIMEOUT_MS)
      .option("--json", "print JSON")
      .action((path: string, _options, given: Command) =>
        run(async (io) => {
          const options = subjectOptions<StandbyArguments>(given, installationDirectory());
          const source =
            sourceNameOf(options) ??
            (await savedSourceName(io.host.disk, backupDirectory(path)).catch(ignoreOperational));
          if ((options.file ?? source?.file) === undefined) return runStandby(name, path, options, io);
          return withDeployer((deployer) => deployer.standby(name, path, options, io));
        }),
      );

  addSourceOptions(command("follow", "copy the source to the standby through a directory, until it takes over"))
    .option(
      "--topic <name>",
      "move only the topics with this name or pattern into a cluster in use; may be repeated",
      collect,
    )
    .addOption(timeOption("--interval", "the time between two cuts", STANDBY_TIMES.interval))
    .addOption(timeOption("--max-lag", "have the standby warn if it is further behind", STANDBY_TIMES.maxLag))
    .addOption(
      timeOption("--keep", "keep records in the directory this long after the source deleted them", STANDBY_TIMES.keep),
    )
    .option(
      "--whole-timeout <duration>",
      "split a busy source's transactions after this long without a whole cut (default: never)",
      atLeast("1s"),
    )
    .option("--service", "for a supervisor: wait for the standby to start, and exit with 0 if it has taken over")
    .option("--throttle <rate>", "bytes per second from the source, such as 500K or 1G (default: no limit)", rate);
  command("status", "show how far the standby is behind, and what it lacks");
  addSourceOptions(command("take-over", "stop following, and let the standby take writes"))
    .addOption(withoutSource("use the last cut, even if the source responds"))
    .addOption(dryRunOption())
    .option(
      "--force",
      "take over although the standby differs from the cut, a move has conflicts, or the directory is lost",
    )
    .option("--whole-transactions", "without the source, use the last whole cut, however old it is")
    .option("--no-whole-transactions", "without the source, use the newest cut, even if it splits transactions")
    .option("--newest-offsets", "give groups their newest offsets, even if the standby lacks some of their output")
    .addOption(offsetGapOption());
  addSourceOptions(command("rescue", "after a take-over, save the records that never reached the standby")).addOption(
    withoutSource("export only what the directory already has"),
  );
  addSourceOptions(command("reopen", "let the source take writes again, after a take-over has closed its topics"));
}

function addSourceOptions(command: Command): Command {
  return command
    .addOption(new Option("--from <file>", "the source's cluster file, over ssh").conflicts(SOURCE_OPTIONS.slice(1)))
    .option("--from-bootstrap <host:port,...>", "the source's brokers")
    .option("--from-zookeeper <host:port,.../chroot>", "the source's ZooKeeper, which holds the users' passwords")
    .addOption(
      new Option("--from-profile <name>", "the source, as saved with odradek profile").conflicts([
        "fromBootstrap",
        "fromCommandConfig",
      ]),
    )
    .option("--from-command-config <file>", "client properties for the source's TLS and SASL");
}

function withoutSource(description: string): Option {
  return new Option("--without-source", description).conflicts(SOURCE_OPTIONS);
}

function timeOption(flag: string, description: string, { usual, least }: Record<"usual" | "least", string>): Option {
  return new Option(`${flag} <duration>`, description)
    .argParser(atLeast(least))
    .default(durationWithUnit(usual), usual);
}

function atLeast(least: string): (text: string) => number {
  return (text) => {
    if (durationWithUnit(text) < duration(least)) throw new InvalidArgumentError(`expected at least ${least}.`);
    return durationWithUnit(text);
  };
}
