import { spawn, type ChildProcess } from "node:child_process";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { errorCode, toError } from "../../../lib/error.ts";
import { kerberosVariables } from "../kerberos/environment.ts";
import { isServed } from "./connect.ts";

export interface ServedPortOptions {
  /** What is served, for messages. */
  readonly name: string;
  readonly address: string;
  /** The first free one is taken. 0 lets the system choose. */
  readonly ports: readonly number[];
  /** The process's program. It gets `{ kind: "connection" }` with each socket, and `{ kind: "stop" }`. */
  readonly entry: URL;
  readonly onSpawn: (child: ChildProcess, send: (message: object) => void) => void;
  readonly warn: (line: string) => void;
}

const PORTS_TRIED = 100;
const CLOSE_MS_MAX = 1000;

/** What Node.js, its libraries and the host read. Any other variable may hold a secret. */
const INHERITED =
  /^(NODE_(?!OPTIONS$|AUTH_)\w+|(DY)?LD_LIBRARY_PATH|SSL_CERT_(FILE|DIR)|OPENSSL_\w+|ODRADEK_REDIRECTS|LANG|PATH|TMPDIR|TZ)$/;

/** Under Yarn's Plug'n'Play, a process finds no package without this part of NODE_OPTIONS. */
const PNP_OPTION = /--require (?:"(?:[^"\\]|\\.)*\.pnp\.cjs"|\S*\.pnp\.cjs)/;

/** The given port alone, or else the default and those after it. */
export function portsToTry(port: number | undefined, first: number): number[] {
  return port === undefined ? Array.from({ length: PORTS_TRIED }, (_, at) => first + at) : [port];
}

/**
 * Holds a port, and passes each connection to a process, which it starts whenever there is none. So a server that
 * nobody uses costs nothing, and one that fails takes nothing with it.
 */
export class ServedPort {
  readonly port: number;
  readonly #server: Server;
  readonly #options: ServedPortOptions;
  #child: ChildProcess | undefined;
  /** The connections that arrived during `whileStopped`. */
  #held: Socket[] | undefined;
  #stops = 0;

  private constructor(server: Server, options: ServedPortOptions) {
    this.#server = server;
    this.#options = options;
    this.port = (server.address() as AddressInfo).port;
    server.on("connection", (socket) => this.#pass(socket.on("error", () => undefined)));
    server.on("error", (error) => options.warn(`the ${options.name} could not accept a connection: ${error.message}`));
  }

  /** Rejects with the last port's error if none is free. */
  static async open(options: ServedPortOptions): Promise<ServedPort> {
    for (const [at, port] of options.ports.entries()) {
      const server = createServer({ pauseOnConnect: true, noDelay: true });
      try {
        // The same error as from listen, to which callers add their advice.
        if (await isServed(options.address, port))
          throw Object.assign(new Error(`listen EADDRINUSE: address already in use ${options.address}:${port}`), {
            code: "EADDRINUSE",
          });
        await new Promise<void>((done, reject) => server.once("error", reject).listen(port, options.address, done));
        return new ServedPort(server, options);
      } catch (error) {
        if (errorCode(error) !== "EADDRINUSE" || at === options.ports.length - 1) throw error;
      }
    }
    throw new RangeError("no port to try");
  }

  /** Starts the process without waiting for a connection. */
  start(): ChildProcess {
    return (this.#child ??= this.#spawn());
  }

  /** Ends the process, and starts no other until `work` has settled. */
  async whileStopped(work: () => Promise<void>): Promise<void> {
    this.#held ??= [];
    this.#stops++;
    try {
      await this.#stop();
      await work();
    } finally {
      if (--this.#stops === 0) {
        const held = this.#held;
        this.#held = undefined;
        for (const socket of held) this.#pass(socket);
      }
    }
  }

  /** Resolves when the process has ended. */
  close(): Promise<void> {
    this.#server.close();
    for (const socket of this.#held?.splice(0) ?? []) socket.destroy();
    return this.#stop();
  }

  async #stop(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.pid === undefined) return;
    const ended = new Promise((done) => child.once("exit", done));
    const timer = setTimeout(() => child.kill("SIGKILL"), CLOSE_MS_MAX);
    send(child, { kind: "stop" });
    await ended;
    clearTimeout(timer);
  }

  #pass(socket: Socket): void {
    if (this.#held !== undefined) return void this.#held.push(socket);
    try {
      this.start().send({ kind: "connection" }, socket, (error) => error && socket.destroy());
    } catch (error) {
      socket.destroy();
      this.#options.warn(`the ${this.#options.name} could not start: ${toError(error).message}`);
    }
  }

  #spawn(): ChildProcess {
    const { name, entry, onSpawn, warn } = this.#options;
    const env = Object.fromEntries(Object.entries(process.env).filter(([key]) => INHERITED.test(key)));
    // Its own process group keeps Ctrl-C from it. Its log goes to standard error, which is never parsed as JSON.
    const child = spawn(process.execPath, [fileURLToPath(entry)], {
      env: {
        ...env,
        ...kerberosVariables(process.env),
        NODE_OPTIONS: PNP_OPTION.exec(process.env["NODE_OPTIONS"] ?? "")?.[0],
      },
      stdio: ["ignore", 2, 2, "ipc"],
      detached: true,
    });
    const ended = (how: string): void => {
      if (this.#child !== child) return;
      this.#child = undefined;
      warn(`the ${name}'s process ended (${how}): the next request starts it again`);
    };
    child.on("error", (error) => ended(error.message));
    child.once("exit", (code, signal) => ended(signal ?? `exit code ${code}`));
    child.once("exit", () => closeUnreceived(child));
    onSpawn(child, (message) => send(child, message));
    return child;
  }
}

/** Where Node.js keeps the sockets that the process has not confirmed. No public API tells of them. */
interface HandlesInTransit {
  readonly _pendingMessage?: { readonly handle: { close(): void } } | null;
  readonly _handleQueue?: readonly { readonly handle?: Socket | null }[] | null;
}

/** Node.js leaves these connections open when the process dies, so their clients would wait forever. */
function closeUnreceived(child: ChildProcess): void {
  const { _pendingMessage: sent, _handleQueue: queued } = child as HandlesInTransit;
  sent?.handle.close();
  for (const { handle } of queued ?? []) handle?.destroy();
}

/** A send to a process that has just died fails, and its exit is reported anyway. */
function send(child: ChildProcess, message: object): void {
  if (child.connected) child.send(message, () => undefined);
}
