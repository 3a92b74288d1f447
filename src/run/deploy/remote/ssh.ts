import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import type { Readable } from "node:stream";
import { formatAddress } from "../../../lib/network/address.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { hideAssignedSecrets } from "../../../lib/text/secrets.ts";
import { durationText } from "../../../lib/text/wording.ts";
import type { SshSpec } from "../cluster-file/spec.ts";
import type { Script } from "./script.ts";
import { AS_ROOT, sudoLauncher, type SudoPassword } from "./sudo.ts";

/** ssh takes the first value of an option, so the user's own take precedence over these. */
const DEFAULTS = [
  // Questions from several servers at once could not be told apart.
  "BatchMode=yes",
  "ConnectTimeout=10",
  "ServerAliveInterval=5",
  "ServerAliveCountMax=6",
  // The level at which ssh logs a refused forwarding.
  "LogLevel=INFO",
];
/** These come first, because nothing works without them. */
const REQUIRED = ["ControlPersist=no", "RemoteCommand=none", "RequestTTY=no"];
const OUTPUT_CHARS_MAX = 16 * 1024 * 1024;
const COMPLAINT_CHARS_MAX = 16 * 1024;
const COMPLAINT_LINES = 8;
const LOGIN_MS_MAX = 60_000;
/** A refusal takes one round trip. */
const TUNNEL_MS_MAX = 2000;
const RUN_MS_MAX = 120_000;
export const SSH_FAILED = 255;

export interface RunOptions {
  /** The script's standard input. */
  readonly input?: Readable;
  readonly timeoutMs?: number;
  /** How long the script itself may wait without printing, such as for a connection. */
  readonly quietMs?: number;
}

/** A script has stopped printing, as it does on a disk that hangs. */
export class SilentServer extends OperationalError {
  readonly silenceMs: number;
  /** What it had printed. */
  readonly output: string;

  constructor(subject: string, silenceMs: number, output = "") {
    super("ERR_REMOTE", `${subject} did not respond within ${durationText(silenceMs)}`);
    this.silenceMs = silenceMs;
    this.output = output;
  }
}

export function sshArguments({ user, key, port, options }: SshSpec, socket: string): string[] {
  return [
    ...[...REQUIRED, ...options, ...DEFAULTS].flatMap((option) => ["-o", option]),
    ...(user === undefined ? [] : ["-l", user]),
    ...(key === undefined ? [] : ["-i", key]),
    ...(port === undefined ? [] : ["-p", String(port)]),
    "-S",
    socket,
  ];
}

/** One login to a server with the system's OpenSSH, shared by all commands and tunnels. Scripts run as root. */
export class Ssh {
  readonly host: string;
  readonly #arguments: readonly string[];
  readonly #children = new Set<ChildProcessWithoutNullStreams>();
  #complaints = (): string => "";
  #launcher = AS_ROOT;
  #wasDropped = false;
  readonly #silenceMs: number | undefined;
  /** The longest part of the login. A slow server, network or sudo gets that much more time to respond. */
  #slownessMs = 0;
  #limitLogin: ((ms: number) => void) | undefined;

  /** `socket` is a path in a private directory. With `silenceMs`, `run` gives up on a script that prints nothing for so long. */
  constructor(spec: SshSpec, host: string, socket: string, silenceMs?: number) {
    this.host = host;
    this.#silenceMs = silenceMs;
    this.#arguments = sshArguments(spec, socket);
  }

  /**
   * Throws ERR_SSH with ssh's own words, and ERR_REMOTE if sudo lacks its password. The login ends with this process,
   * since its shell reads from a pipe.
   */
  async open(sudoPassword: SudoPassword): Promise<void> {
    const begin = performance.now();
    const master = this.#spawn(["-o", "ControlMaster=yes"], "sh");
    this.#complaints = tailOf(master.stderr);
    master.stdin.write('echo "@uid $(id -u)"\n');
    let lateness: string | undefined;
    const limit = (ms: number, advice = ""): NodeJS.Timeout =>
      setTimeout(() => {
        lateness = `no response within ${durationText(performance.now() - begin)}${advice}`;
        master.kill();
      }, ms);
    let timer = limit(LOGIN_MS_MAX);
    this.#limitLogin = (ms) => {
      clearTimeout(timer);
      timer = limit(ms, "; for a slow login, raise --timeout");
    };
    const uid = await this.#timed(firstMatch(master, /^@uid (\d+)\n/m));
    clearTimeout(timer);
    this.#limitLogin = undefined;
    if (uid === undefined)
      throw new OperationalError(
        "ERR_SSH",
        [...lastLines(this.#complaints()), lateness ?? []].flat().join(" ") || "no response",
      );
    master.on("exit", () => (this.#wasDropped = true));
    if (uid !== "0")
      this.#launcher = await sudoLauncher((command, input) => this.#timed(this.#attempt(command, input)), sudoPassword);
  }

  /** Another server's login has shown how long one takes, so this one need not be awaited much longer. */
  keepUpWith(other: Ssh): void {
    if (this.#silenceMs !== undefined) this.#limitLogin?.(Math.min(this.#silenceMs + other.#slownessMs, LOGIN_MS_MAX));
  }

  /** Whether the connection has failed after the login. */
  get wasDropped(): boolean {
    return this.#wasDropped;
  }

  /**
   * Whether ssh has logged that sshd refused a tunnel. This is only an early hint for a server on which nothing listens
   * yet, where a refused tunnel and a closed port fail alike. `tunnels.ts` finds out for a port that is open.
   */
  get hasLoggedRefusal(): boolean {
    return this.#complaints().includes("administratively prohibited");
  }

  /**
   * Starts a script that stops at its first failing command. It travels on the standard input, so that no secret shows
   * in a process list or in sudo's log, and is one compound command, so that none of it runs unless all has arrived.
   */
  start(script: Script): ChildProcessWithoutNullStreams {
    const child = this.#spawn(["-o", "ControlMaster=no"], this.#launcher.command);
    const setup = "set -eo pipefail; umask 022; cd /; export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin";
    child.stdin.write(`${this.#launcher.preamble}{ ${setup}\n${script.toString()}\nexit; }\n`);
    return child;
  }

  /** Returns the standard output. Throws ERR_SSH if the connection fails, and ERR_REMOTE if the script does or is silent. */
  async run(script: Script, { input, timeoutMs = RUN_MS_MAX, quietMs = 0 }: RunOptions = {}): Promise<string> {
    const child = this.start(script);
    if (input === undefined) child.stdin.end();
    else input.on("error", () => child.kill()).pipe(child.stdin);
    const silenceMs = this.#silenceMs === undefined ? undefined : this.#silenceMs + quietMs;
    return this.#finish(child, timeoutMs, silenceMs).finally(() => input?.destroy());
  }

  /** Makes connections to the Unix socket `path` arrive at an address, as if they came from the server. */
  async forward(path: string, to: { readonly host: string; readonly port: number }): Promise<void> {
    await this.#finish(this.#spawn(["-O", "forward", "-L", `${path}:${formatAddress(to)}`]), RUN_MS_MAX);
  }

  /** Whether a tunnel to this address fails to open, for any reason. One that is still open after a while has not. */
  tunnelFails(to: { readonly host: string; readonly port: number }): Promise<boolean> {
    const child = this.#spawn(["-o", "ControlMaster=no", "-W", formatAddress(to)]);
    child.stdin.end();
    for (const stream of [child.stdout, child.stderr]) stream.resume();
    return new Promise((resolve) => {
      const finish = (fails: boolean): void => {
        clearTimeout(timer);
        child.kill();
        // The master holds the other ends until the tunnel closes.
        for (const stream of [child.stdout, child.stderr]) stream.destroy();
        resolve(fails);
      };
      const timer = setTimeout(() => finish(false), TUNNEL_MS_MAX);
      child.on("exit", (code) => finish(code === SSH_FAILED));
    });
  }

  close(): void {
    for (const child of this.#children) child.kill();
  }

  async #timed<T>(partOfLogin: Promise<T>): Promise<T> {
    const begin = performance.now();
    const result = await partOfLogin;
    this.#slownessMs = Math.max(this.#slownessMs, performance.now() - begin);
    return result;
  }

  async #attempt(command: string, input: string): Promise<string | undefined> {
    const child = this.#spawn(["-o", "ControlMaster=no"], command);
    child.stdin.end(input);
    try {
      await this.#finish(child, LOGIN_MS_MAX);
      return undefined;
    } catch (error) {
      if (errorCode(error) !== "ERR_REMOTE") throw error;
      return toError(error).message;
    }
  }

  async #finish(child: ChildProcessWithoutNullStreams, timeoutMs: number, silenceMs?: number): Promise<string> {
    const complaints = tailOf(child.stderr);
    let output = "";
    let reason: string | SilentServer | undefined;
    const giveUp = (why: string | SilentServer): void => {
      reason = why;
      child.kill();
      // The master holds the other ends until the remote command exits.
      for (const stream of [child.stdout, child.stderr]) stream.destroy();
    };
    const silence =
      silenceMs === undefined || silenceMs >= timeoutMs
        ? undefined
        : setTimeout(() => giveUp(new SilentServer("a command", silenceMs, output)), silenceMs + this.#slownessMs);
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      silence?.refresh();
      output += text;
      if (output.length > OUTPUT_CHARS_MAX) giveUp(`a command printed more than ${OUTPUT_CHARS_MAX} characters`);
    });
    const timer = setTimeout(() => giveUp(`a command did not end within ${timeoutMs / 1000} s`), timeoutMs);
    const code = await new Promise<number | null>((resolve) => child.on("close", resolve));
    clearTimeout(timer);
    clearTimeout(silence);
    if (reason instanceof SilentServer) throw reason;
    if (code === 0) return output;
    const said = [...(reason === undefined ? [] : [reason]), ...lastLines(complaints())];
    const isLost = code === SSH_FAILED;
    this.#wasDropped ||= isLost;
    const fallback = isLost ? "the ssh connection was lost" : `a command failed with exit code ${code}`;
    throw new OperationalError(isLost ? "ERR_SSH" : "ERR_REMOTE", joined(said.length > 0 ? said : [fallback], "\n  "));
  }

  #spawn(options: readonly string[], ...command: string[]): ChildProcessWithoutNullStreams {
    const child = spawn("ssh", [...options, ...this.#arguments, "--", this.host, ...command]);
    this.#children.add(child);
    child.on("close", () => this.#children.delete(child));
    child.on("error", (error) =>
      child.stderr.emit("data", errorCode(error) === "ENOENT" ? "the ssh command is not installed" : error.message),
    );
    child.stdin.on("error", () => undefined);
    return child;
  }
}

/** The first group of the pattern in a child's output, or undefined if the child ends first. */
export function firstMatch(child: ChildProcessWithoutNullStreams, pattern: RegExp): Promise<string | undefined> {
  const output = tailOf(child.stdout);
  return new Promise((resolve) => {
    child.stdout.on("data", () => {
      const found = pattern.exec(output())?.[1];
      if (found !== undefined) resolve(found);
    });
    child.on("close", () => resolve(undefined));
  });
}

function tailOf(stream: Readable): () => string {
  let text = "";
  stream.setEncoding("utf8").on("data", (more: string) => (text = (text + more).slice(-COMPLAINT_CHARS_MAX)));
  return () => text;
}

function lastLines(text: string): string[] {
  return (text.match(/[^\r\n]+/g) ?? []).slice(-COMPLAINT_LINES).map(hideAssignedSecrets);
}
