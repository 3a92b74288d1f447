import { spawn, type ChildProcess } from "node:child_process";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { errorCode, toError } from "../lib/error.ts";
import type { ConsoleSettings, Controls, FromConsole, ToConsole } from "./messages.ts";

export interface ListenerOptions {
  /** An IP address. */
  readonly address: string;
  /** The first free one is taken. 0 lets the system choose. */
  readonly ports: readonly number[];
  readonly settings: ConsoleSettings;
  readonly controls: Controls;
  readonly warn: (line: string) => void;
}

/**
 * Holds the console's port, and passes each connection to the console's process, which it starts at the first one. So
 * a console that nobody opens costs nothing, and one that fails takes nothing with it.
 */
export class ConsoleListener {
  readonly port: number;
  readonly #server: Server;
  readonly #options: ListenerOptions;
  #child: ChildProcess | undefined;

  private constructor(server: Server, options: ListenerOptions) {
    this.#server = server;
    this.#options = options;
    this.port = (server.address() as AddressInfo).port;
    server.on("connection", (socket) => this.#pass(socket));
    server.on("error", (error) => options.warn(`the console could not accept a connection: ${error.message}`));
  }

  /** Rejects with the last port's error if none is free. */
  static async open(options: ListenerOptions): Promise<ConsoleListener> {
    for (const [at, port] of options.ports.entries()) {
      const server = createServer({ pauseOnConnect: true, noDelay: true });
      try {
        await new Promise<void>((done, reject) => server.once("error", reject).listen(port, options.address, done));
        return new ConsoleListener(server, options);
      } catch (error) {
        if (errorCode(error) !== "EADDRINUSE" || at === options.ports.length - 1) throw error;
      }
    }
    throw new RangeError("no port to try");
  }

  /** Resolves when the console's process has ended. */
  async close(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    this.#server.close();
    if (child?.pid === undefined) return;
    const ended = new Promise((done) => child.once("exit", done));
    const timer = setTimeout(() => child.kill("SIGKILL"), CLOSE_MS_MAX);
    send(child, { kind: "stop" });
    await ended;
    clearTimeout(timer);
  }

  #pass(socket: Socket): void {
    socket.on("error", () => undefined);
    try {
      this.#child ??= this.#spawn();
      this.#child.send({ kind: "connection" } satisfies ToConsole, socket, (error) => error && socket.destroy());
    } catch (error) {
      socket.destroy();
      this.#options.warn(`the console could not start: ${toError(error).message}`);
    }
  }

  #spawn(): ChildProcess {
    const { settings, controls, warn } = this.#options;
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name)));
    const entry = fileURLToPath(new URL("./console-process.js", import.meta.url));
    // Its own process group keeps Ctrl-C from it. Its log goes to standard error, which is never parsed as JSON.
    const child = spawn(process.execPath, [entry], { env, stdio: ["ignore", 2, 2, "ipc"], detached: true });
    const ended = (how: string): void => {
      if (this.#child !== child) return;
      this.#child = undefined;
      warn(`the console's process ended (${how}): the next request starts it again`);
    };
    child.on("error", (error) => ended(error.message));
    child.once("exit", (code, signal) => ended(signal ?? `exit code ${code}`));
    child.on("message", ({ id, control, method, args }: FromConsole) => {
      (controls[control] as Methods | undefined)?.[method]?.(...args).then(
        (value) => send(child, { kind: "result", id, value }),
        (error: unknown) =>
          send(child, { kind: "failure", id, code: errorCode(error) ?? "ERR_NODE", message: toError(error).message }),
      );
    });
    const offered = (["nodes", "faults"] as const).filter((control) => controls[control] !== undefined);
    send(child, { kind: "start", settings, controls: offered });
    return child;
  }
}

type Methods = Readonly<Record<string, (...args: readonly unknown[]) => Promise<unknown>>>;

const CLOSE_MS_MAX = 1000;

/** What Node.js and its libraries read. Any other variable may hold a secret. */
const INHERITED = /^(NODE_(?!OPTIONS$|AUTH_)\w+|(DY)?LD_LIBRARY_PATH|SSL_CERT_(FILE|DIR)|OPENSSL_\w+|LANG|TMPDIR|TZ)$/;

/** A send to a process that has just died fails, and its exit is reported anyway. */
function send(child: ChildProcess, message: ToConsole): void {
  if (child.connected) child.send(message, () => undefined);
}
