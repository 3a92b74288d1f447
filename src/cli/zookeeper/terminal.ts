import process from "node:process";
import { clearLine, cursorTo, type CompleterResult } from "node:readline";
import { createInterface, type Interface } from "node:readline/promises";
import { isatty } from "node:tty";
import { toolHost } from "../../host/real/tool-host.ts";
import { multiline, printable } from "../../lib/text/printable.ts";
import { zookeeperSecurityOf } from "./security.ts";
import { splitLines } from "../io/lines.ts";
import { processIo } from "../io/process-io.ts";
import type { ShellArguments } from "./arguments.ts";
import { Shell, type ShellOptions } from "./shell.ts";

const HISTORY_LINES_MAX = 1000;
/** Well above the 1 MiB that a request to ZooKeeper may have, to leave room for quotes and escapes. */
const LINE_BYTES_MAX = 16 * 1024 * 1024;

/** Runs one command, or those on standard input, and resolves with the exit code of the last. */
export async function runShellProcess(options: ShellArguments & ShellOptions): Promise<number> {
  const io = processIo();
  const interactive = isatty(0) && isatty(1);
  /** Set while the prompt is shown. */
  let prompting: Interface | undefined;
  const prompt = (terminal: Interface): void => {
    terminal.setPrompt(printable(shell.prompt));
    terminal.prompt(true);
  };
  const host = toolHost();
  const security = options.security ?? (await zookeeperSecurityOf(host, "-zk-tls-config-file", options.tlsConfigFile));
  const shell: Shell = new Shell(
    host,
    { ...options, security },
    {
      out: (line) => {
        if (prompting === undefined) return io.out(line);
        // An event is printed above the line that is being typed.
        clearLine(process.stdout, 0);
        cursorTo(process.stdout, 0);
        io.out(line);
        prompt(prompting);
      },
      err: io.err,
      bytes: (data) => {
        if (isatty(1)) io.out(multiline(data.toString()));
        else process.stdout.write(Buffer.concat([data, Buffer.from("\n")]));
      },
    },
  );
  try {
    if (options.words.length > 0) {
      await shell.run(options.words);
      return shell.exitCode;
    }
    if (options.banner) {
      io.out("Welcome to ZooKeeper!");
      io.out(`JLine support is ${interactive ? "enabled" : "disabled"}`);
    }
    await shell.settle();
    const terminal = interactive ? openTerminal(shell) : undefined;
    const input = { open: true };
    terminal?.on("close", () => (input.open = false));
    const ask = (): void => {
      prompting = input.open ? terminal : undefined;
      if (prompting !== undefined) prompt(prompting);
    };
    ask();
    for await (const line of terminal ?? splitLines(process.stdin, LINE_BYTES_MAX)) {
      prompting = undefined;
      await shell.runLine(line.toString());
      if (shell.hasQuit) break;
      ask();
    }
    if (prompting !== undefined) process.stdout.write("\n");
    prompting = undefined;
    terminal?.close();
    // An open pipe would keep the process alive after `quit`.
    process.stdin.destroy();
    return shell.exitCode;
  } finally {
    await shell.close();
  }
}

function openTerminal(shell: Shell): Interface {
  const terminal = createInterface({
    input: process.stdin,
    output: process.stdout,
    historySize: HISTORY_LINES_MAX,
    completer: async (line: string): Promise<CompleterResult> => {
      const [candidates, word] = await shell.complete(line);
      return [candidates.map(printable), word];
    },
  });
  // Ctrl-C discards what has been typed. On an empty line it ends the shell, even in the middle of a command.
  terminal.on("SIGINT", () => {
    if (terminal.line === "") {
      terminal.close();
      process.stdout.write("\n");
      void shell.close().then(() => process.exit(130));
    } else {
      terminal.write(null, { ctrl: true, name: "e" });
      terminal.write(null, { ctrl: true, name: "u" });
    }
  });
  return terminal;
}
