import { memberText } from "../../admin/health/wording.ts";
import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { ZooKeeperClient, type Outcome, type ZooKeeperClientOptions } from "../../zookeeper/client/client.ts";
import { parseConnectString, type ConnectString } from "../../zookeeper/client/connect-string.ts";
import { memberState } from "../../zookeeper/client/four-letter-word.ts";
import type { Watcher } from "../../zookeeper/client/watches.ts";
import { ErrorCode } from "../../zookeeper/protocol/errors.ts";
import { EventType } from "../../zookeeper/protocol/op-codes.ts";
import { ShellError } from "./arguments.ts";
import { errorMessage } from "./format.ts";

/** An error code from the server, or a lost connection. */
export class ZnodeError extends ShellError {
  readonly znodeCode: ErrorCode;
  readonly path: string;

  constructor(code: ErrorCode, path: string) {
    super(errorMessage(code, path));
    this.znodeCode = code;
    this.path = path;
  }
}

export interface SessionEvents {
  /** A session event or a watch's, in the words of Watcher.Event. */
  readonly event: (state: string, type: string, path: string | null) => void;
  /** Why no member of the ensemble that is meant can be reached. */
  readonly unreachable: (reason: string) => void;
}

interface ShellSessionOptions extends Pick<ZooKeeperClientOptions, "sessionTimeoutMs" | "security"> {
  readonly whyAbsent?: (() => string | undefined) | undefined;
}

const EVENT_NAMES: Readonly<Record<EventType, string>> = {
  [EventType.none]: "None",
  [EventType.nodeCreated]: "NodeCreated",
  [EventType.nodeDeleted]: "NodeDeleted",
  [EventType.nodeDataChanged]: "NodeDataChanged",
  [EventType.nodeChildrenChanged]: "NodeChildrenChanged",
};

/** How long a command waits for a connection before the members are asked why there is none. */
const PATIENCE_MS = 1500;
const PROBE_TIMEOUT_MS = 3000;

/** The shell's session, which outlasts an outage as Apache's does. A request is sent at most once, and fails if no member serves. */
export class ShellSession {
  readonly client: ZooKeeperClient;
  readonly address: ConnectString;
  readonly events: SessionEvents;
  readonly watcher: Watcher = ({ type, path }) => this.events.event("SyncConnected", EVENT_NAMES[type], path);
  readonly #host: Host;
  readonly #security: ZooKeeperClientOptions["security"];
  readonly #whyAbsent: ShellSessionOptions["whyAbsent"];

  constructor(
    host: Host,
    connect: string,
    { sessionTimeoutMs, security, whyAbsent }: ShellSessionOptions,
    events: SessionEvents,
  ) {
    this.#security = security;
    this.#whyAbsent = whyAbsent;
    this.#host = host;
    this.events = events;
    this.address = parseConnectString(connect);
    const options = { connect, sessionTimeoutMs, security, resend: false, mayReadStranger: true };
    this.client = new ZooKeeperClient(host, options);
    this.client.start();
    const states = {
      authFailed: "AuthFailed",
      closed: "Closed",
      connecting: "Disconnected",
      connected: "Disconnected",
    };
    this.client.listen({
      connected: () => {
        const { refusal } = this.client;
        if (refusal !== undefined) events.unreachable(`warning: ${refusal.message}. Only reads are sent to it`);
        events.event("SyncConnected", "None", null);
      },
      disconnected: () => events.event(states[this.client.state], "None", null),
      expired: () => events.event("Expired", "None", null),
    });
  }

  get isAlive(): boolean {
    return this.client.isActive;
  }

  /** Resolves with the request's value, or rejects with a ZnodeError that names `path`. */
  async call<T>(path: string, request: (client: ZooKeeperClient) => Promise<Outcome<T>>): Promise<T> {
    if (this.client.state === "connecting" && !(await this.#whenConnected()))
      throw new ZnodeError(ErrorCode.connectionLoss, path);
    const outcome = await request(this.client);
    if (outcome.ok) return outcome.value;
    if (outcome.code === ErrorCode.notReadOnly && this.client.refusal !== undefined)
      throw new ShellError(`${path} was not changed. To write to the other cluster, name it with --zookeeper`);
    throw new ZnodeError(outcome.code, path);
  }

  /** Like `call`, but resolves with undefined if the server responds with `code`. */
  async unless<T>(
    code: ErrorCode,
    path: string,
    request: (client: ZooKeeperClient) => Promise<Outcome<T>>,
  ): Promise<T | undefined> {
    try {
      return await this.call(path, request);
    } catch (error) {
      if (error instanceof ZnodeError && error.znodeCode === code) return undefined;
      throw error;
    }
  }

  /** Sorted; undefined if the znode does not exist. */
  async children(path: string, watcher?: Watcher): Promise<string[] | undefined> {
    const listed = await this.unless(ErrorCode.noNode, path, (client) => client.getChildren(path, watcher));
    return listed?.children.toSorted();
  }

  /** Resolves with whether there is a connection, at the latest after `ms`. */
  async connectedWithin(ms = PATIENCE_MS): Promise<boolean> {
    return (await within(this.#host.timers, ms, this.client.whenConnected())) ?? false;
  }

  async #whenConnected(): Promise<boolean> {
    if (await this.connectedWithin()) return true;
    const absence = this.#whyAbsent?.();
    if (absence !== undefined) this.events.unreachable(absence);
    if (this.client.state === "authFailed" || this.client.hasTlsFailure) {
      this.events.unreachable(`No session with ZooKeeper. ${this.client.failures}`);
      return false;
    }
    const members = await Promise.all(
      this.address.servers.map(async (at) => ({
        at,
        state: await memberState(this.#host, at, PROBE_TIMEOUT_MS, this.#security),
      })),
    );
    const hopeful = members.some(({ state }) => state.kind === "serving");
    if (await this.connectedWithin(hopeful ? this.client.sessionTimeoutMs : 0)) return true;
    const states = members.map(({ at, state }) => `${formatAddress(at)}: ${memberText(state)}`);
    this.events.unreachable(`No session with ZooKeeper. ${states.join("; ")}`);
    return false;
  }
}
