import { spawn, type ChildProcess } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/lib/assert.ts";
import { DOWNLOADS_ENV } from "../support/deploy/pinned-runtime.ts";
import { copyCheckout } from "../support/harness/checkout.ts";
import { childEnvironment, eventually, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

/** Prefer npm's cache. */
const NPM = {
  npm_config_prefer_offline: "true",
  npm_config_audit: "false",
  npm_config_fund: "false",
  npm_config_update_notifier: "false",
};

/** A program in its own process group, as a shell starts it, so that Ctrl-C reaches all its children. */
export class Terminal {
  output = "";
  readonly ended: Promise<number | null>;
  readonly #child: ChildProcess;

  constructor([command = "", ...args]: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
    this.#child = spawn(command, args, {
      cwd,
      env: { ...env, ...NPM },
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    this.ended = new Promise((done) => this.#child.on("close", done));
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  stop(signal: NodeJS.Signals): Promise<number | null> {
    if (this.running) process.kill(-must(this.#child.pid, "a process id"), signal);
    return this.ended;
  }
}

/** A fresh clone, and a network namespace in which the manual's ports are free and no other cluster can be reached. */
export class ReaderMachine {
  readonly #directory = temporaryDirectory();
  readonly #namespace = new ServerProcess("unshare", [
    "-rn",
    "sh",
    "-ec",
    "ip link set lo up; echo ready; exec sleep 3600",
  ]);
  readonly #terminals: Terminal[] = [];
  /** The `export` lines so far, which a reader's shell remembers. */
  #exports: readonly string[] = [];
  readonly clone = join(this.#directory.path, "odradek");

  async install(): Promise<void> {
    await eventually("the network namespace", () => this.#namespace.output === "ready\n");
    await copyCheckout(this.clone);
    const npm = this.online("npm ci");
    if ((await npm.ended) !== 0) throw new Error(`npm ci failed: ${npm.output}`);
  }

  /** Runs a script that needs a registry, outside the namespace and with the full environment. */
  online(script: string): Terminal {
    return this.#open(["bash", "-ec", script], { ...process.env, ...DOWNLOADS_ENV });
  }

  /** Starts a shell that stops at the first failing command. */
  shell(script: string, ...args: readonly string[]): Terminal {
    const enter = [
      "nsenter",
      "--target",
      String(this.#namespace.child.pid),
      "--user",
      "--net",
      "--preserve-credentials",
    ];
    const lines = ["exec 2>&1", ...this.#exports, script];
    this.#exports = [...this.#exports, ...(script.match(/^export .*/gm) ?? [])];
    return this.#open(
      [...enter, "bash", "-eo", "pipefail", "-c", lines.join("\n"), "bash", ...args],
      childEnvironment(),
    );
  }

  async close(): Promise<void> {
    for (const terminal of this.#terminals) await terminal.stop("SIGKILL");
    const clusters = readdirSync(this.clone).filter((name) => existsSync(join(this.clone, name, "odradek.json")));
    for (const directory of clusters) await this.shell('bin/odradek down --dir "$1"', directory).ended;
    await this.#namespace.stop();
    this.#directory.remove();
  }

  #open(command: readonly string[], env: NodeJS.ProcessEnv): Terminal {
    const terminal = new Terminal(command, this.clone, env);
    this.#terminals.push(terminal);
    return terminal;
  }
}
