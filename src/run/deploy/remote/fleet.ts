import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import type { ConnectOptions, Connection, Network } from "../../../host/net.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { HostSpec, SshSpec } from "../cluster-file/spec.ts";
import { bash } from "./script.ts";
import { firstMatch, Ssh } from "./ssh.ts";
import type { SudoPassword } from "./sudo.ts";
import { TunnelConnection } from "./tunnel-connection.ts";

/** A node's server, which need not be in the cluster file any more. */
export type Place = Pick<HostSpec, "id" | "address" | "sshHost">;

export function placeText({ id, address }: Pick<Place, "id" | "address">): string {
  return `node ${id} (${address})`;
}

const RUN_LOCK = "/run/odradek-deploy.lock";
/** A server frees the lock by itself when the operator's machine falls silent. */
const LOCK_SILENCE_S = 120;
const HEARTBEAT_MS = 5000;
/** The lock of a run that has just been killed takes a moment to go. */
const LOCK_WAIT_S = 2;

export const LOCK_SCRIPT = bash`
  exec 9>${RUN_LOCK}
  flock -w ${LOCK_WAIT_S} 9 || { echo "@lock taken"; exit; }
  echo "@lock held"
  while read -r -t ${LOCK_SILENCE_S} _; do :; done`;

/** For a command that goes on without a server that does not respond. */
export interface Patience {
  readonly silenceMs: number;
  /** Whether that holds for logins too. Only a timeout may ask for it, because those of healthy servers can be slow. */
  readonly limitsLogins: boolean;
}

/** The ssh logins of one command, and a network that reaches the cluster through them. */
export class Fleet {
  readonly #spec: SshSpec;
  readonly #sudoPassword: SudoPassword;
  readonly #patience: Patience | undefined;
  /** Not under TMPDIR, because a socket's path is limited to about 100 bytes. */
  readonly #directory = mkdtempSync("/tmp/odradek-ssh-");
  readonly #logins = new Map<string, Promise<Ssh>>();
  readonly #all: Ssh[] = [];
  readonly #byAddress = new Map<string, Ssh>();
  readonly #tunnels = new Map<string, Promise<string>>();
  #sockets = 0;
  #lostLock: Place | undefined;

  /** For a `Host`. A node is reached from its own server, and any other address from the first server. */
  readonly network: Network = {
    connect: (options) => this.#connect(options),
    listen: () => Promise.reject(new OperationalError("EACCES", "ssh tunnels can't listen")),
  };

  constructor(spec: SshSpec, sudoPassword: SudoPassword, patience?: Patience) {
    this.#patience = patience;
    this.#sudoPassword = sudoPassword;
    this.#spec = spec;
  }

  /** Logs in once for each server. Throws ERR_SSH, or ERR_REMOTE for sudo. */
  async login({ address, sshHost }: Place): Promise<Ssh> {
    const login = this.#logins.get(sshHost) ?? this.#open(sshHost);
    this.#logins.set(sshHost, login);
    const ssh = await login;
    this.#byAddress.set(address, ssh);
    return ssh;
  }

  /** Keeps other runs off the server until this one ends. Returns false if another run has it. */
  async lock(place: Place): Promise<boolean> {
    const holder = (await this.login(place)).start(LOCK_SCRIPT);
    holder.stderr.resume();
    if ((await firstMatch(holder, /^@lock (\w+)\n/m)) !== "held") return false;
    const heartbeat = setInterval(() => holder.stdin.write("\n"), HEARTBEAT_MS).unref();
    holder.on("exit", () => {
      clearInterval(heartbeat);
      this.#lostLock ??= place;
    });
    return true;
  }

  /** Throws ERR_SSH if a lock has been lost, because another run may have begun since. */
  checkLocks(): void {
    if (this.#lostLock !== undefined)
      throw new OperationalError("ERR_SSH", `the ssh connection to ${placeText(this.#lostLock)} was lost`);
  }

  get hasDroppedConnection(): boolean {
    return this.#lostLock !== undefined || this.#all.some(({ wasDropped }) => wasDropped);
  }

  /** The login through which an address is reached. Throws ERR_SSH if there is none, and EHOSTUNREACH. */
  routeTo(address: string): Ssh {
    const [first] = this.#byAddress.values();
    const ssh = this.#byAddress.get(address) ?? first;
    if (ssh === undefined)
      throw new OperationalError("ERR_SSH", `${address} can't be reached without a login to a server`);
    // A broker may advertise anything, and ssh gives some characters a meaning.
    if (/^[\w.:-]+$/.test(address)) return ssh;
    throw new OperationalError("EHOSTUNREACH", `no server has a route to ${address}`);
  }

  close(): void {
    for (const ssh of this.#all) ssh.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #open(host: string): Promise<Ssh> {
    const ssh = new Ssh(this.#spec, host, this.#newSocket(), this.#patience?.silenceMs);
    this.#all.push(ssh);
    await ssh.open(this.#sudoPassword);
    if (this.#patience?.limitsLogins === true) for (const other of this.#all) other.keepUpWith(ssh);
    return ssh;
  }

  #newSocket(): string {
    return join(this.#directory, String(this.#sockets++));
  }

  async #connect(to: ConnectOptions): Promise<Connection> {
    const ssh = this.routeTo(to.host);
    const key = `${ssh.host} ${to.host} ${to.port}`;
    const tunnel = this.#tunnels.get(key) ?? this.#forward(ssh, to);
    this.#tunnels.set(key, tunnel);
    const socket = connect(await tunnel);
    await once(socket, "connect");
    return new TunnelConnection(socket, to);
  }

  async #forward(ssh: Ssh, to: ConnectOptions): Promise<string> {
    const path = this.#newSocket();
    await ssh.forward(path, to);
    return path;
  }
}
