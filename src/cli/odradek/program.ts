import process from "node:process";
import { Command } from "commander";
import { BUILD } from "../../lib/build.ts";
import { multiline } from "../../lib/text/printable.ts";
import { hideSecrets } from "../../lib/text/secrets.ts";
import type { CommandIo } from "../io/command-io.ts";

export const VERSION_FLAGS = ["-V", "--version"];

/** odradek without its commands, which commands.ts adds. */
export function emptyProgram(io: CommandIo): Command {
  return new Command("odradek")
    .description("A Kafka cluster on Node.js: brokers and ZooKeeper members, with no JVM and no container.")
    .version(
      process.argv.includes("--json") ? JSON.stringify(BUILD) : BUILD.version,
      VERSION_FLAGS.join(", "),
      "print the version; with --json, also the commit",
    )
    .exitOverride()
    .configureOutput({
      writeOut: (text) => process.stdout.write(text),
      writeErr: (text) => io.err(multiline(text.trimEnd())),
      outputError: (text, write) => write(hideSecrets(text)),
    });
}
