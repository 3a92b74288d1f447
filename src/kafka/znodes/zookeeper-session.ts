import { assertNever } from "../../lib/assert.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import { firstFailure, type Outcome, type ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { checkOp, createOp, deleteOp, setDataOp } from "../../zookeeper/client/operations.ts";
import {
  CreateFlag,
  ErrorCode,
  EventType,
  OpCode,
  type MultiOp,
  type MultiResult,
  type Stat,
} from "../../zookeeper/client/vocabulary.ts";
import type { CreateMode, Step, ZkCheck, ZkReply, ZkRequest, ZkStat, ZkWrite } from "./requests.ts";

export interface ZnodeEvent {
  readonly kind: "created" | "deleted" | "dataChanged" | "childrenChanged";
  readonly path: string;
}

export interface RunOptions {
  /**
   * For work that a Kafka client waits for: rejects with ERR_ZOOKEEPER_STALLED instead of waiting out an outage. A step
   * that has begun still runs to its end. None begins during the outage, so retries do not pile up.
   */
  readonly unlessStalled?: boolean;
}

/**
 * Runs the requests of steps on a ZooKeeper client. The requests of a batch are pipelined. A request whose reply was
 * lost with its connection is resent in the same session (see ZooKeeperClient).
 */
export class ZooKeeperSession {
  readonly client: ZooKeeperClient;
  readonly #watchers = new Set<(event: ZnodeEvent) => void>();

  constructor(client: ZooKeeperClient) {
    this.client = client;
  }

  /** 0 if there is no session. */
  get sessionId(): bigint {
    return this.client.session?.id ?? 0n;
  }

  /** Rejects with ERR_ZOOKEEPER_SESSION if the session has ended or the client is closed. */
  async request(batch: readonly ZkRequest[]): Promise<readonly ZkReply[]> {
    return Promise.all(batch.map((request) => this.#one(request)));
  }

  run<T>(step: Step<T>, options?: RunOptions): Promise<T> {
    return options?.unlessStalled === true ? this.unlessStalled(() => this.#run(step)) : this.#run(step);
  }

  /** Rejects with ERR_ZOOKEEPER_STALLED if ZooKeeper stalls first. A task that has begun goes on. */
  unlessStalled<T>(task: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const giveUp = (): void =>
        reject(
          new OperationalError("ERR_ZOOKEEPER_STALLED", "ZooKeeper is not responding; check that it has a quorum"),
        );
      if (this.client.isStalled) giveUp();
      else task().finally(this.client.whenStalled(giveUp)).then(resolve, reject);
    });
  }

  async #run<T>(step: Step<T>): Promise<T> {
    let result = step.next();
    while (result.done !== true) result = step.next(await this.request(result.value));
    return result.value;
  }

  /** Each watch set by a request fires once. Returns a function that removes the listener. */
  listen(listener: {
    watch(event: ZnodeEvent): void;
    sessionExpired(): void;
    sessionStarted(sessionId: bigint): void;
  }): () => void {
    const watcher = (event: ZnodeEvent): void => listener.watch(event);
    this.#watchers.add(watcher);
    const stop = this.client.listen({
      expired: () => listener.sessionExpired(),
      connected: (session, resumed) => {
        if (!resumed) listener.sessionStarted(session.id);
      },
    });
    return () => {
      this.#watchers.delete(watcher);
      stop();
    };
  }

  async #one(request: ZkRequest): Promise<ZkReply> {
    switch (request.op) {
      case "getData":
        return reply(await this.client.getData(request.path, this.#watcher(request.watch)), ({ data, stat }) => ({
          data,
          stat: statOf(stat),
        }));
      case "exists":
        return reply(await this.client.exists(request.path, this.#watcher(request.watch)), (stat) => ({
          stat: statOf(stat),
        }));
      case "getChildren":
        return reply(await this.client.getChildren(request.path, this.#watcher(request.watch)), ({ children }) => ({
          children,
        }));
      case "sync":
        return reply(await this.client.sync(request.path), () => ({}));
      case "create":
        return reply(
          await this.client.create(request.path, request.data, { flags: CREATE_FLAGS[request.mode] }),
          (path) => ({ path }),
        );
      case "setData":
        return reply(await this.client.setData(request.path, request.data, request.version), (stat) => ({
          stat: statOf(stat),
        }));
      case "delete":
        return reply(await this.client.delete(request.path, request.version), () => ({}));
      case "multi":
        return multiReply(await this.client.multi(request.ops.map(multiOp)));
      default:
        return assertNever(request);
    }
  }

  #watcher(wanted: boolean): ((event: ClientEvent) => void) | undefined {
    return wanted ? this.#fire : undefined;
  }

  // All watches share one function. The client keeps a set per path, so a path that is read twice fires once.
  readonly #fire = ({ type, path }: ClientEvent): void => {
    const kind = EVENT_KINDS[type];
    if (kind !== undefined) for (const watcher of this.#watchers) watcher({ kind, path });
  };
}

interface ClientEvent {
  readonly type: number;
  readonly path: string;
}

const CREATE_FLAGS: Readonly<Record<CreateMode, CreateFlag>> = {
  persistent: CreateFlag.persistent,
  persistentSequential: CreateFlag.persistentSequential,
  ephemeral: CreateFlag.ephemeral,
};

const EVENT_KINDS: Readonly<Record<number, ZnodeEvent["kind"]>> = {
  [EventType.nodeCreated]: "created",
  [EventType.nodeDeleted]: "deleted",
  [EventType.nodeDataChanged]: "dataChanged",
  [EventType.nodeChildrenChanged]: "childrenChanged",
};

const EMPTY_REPLY: ZkReply = { code: ErrorCode.ok, data: null, stat: undefined, children: [], path: "", results: [] };

function reply<T>(outcome: Outcome<T>, fields: (value: T) => Partial<ZkReply>): ZkReply {
  if (outcome.ok) return { ...EMPTY_REPLY, ...fields(outcome.value) };
  throwIfSessionLost(outcome.code);
  return { ...EMPTY_REPLY, code: outcome.code };
}

function multiReply(outcome: Outcome<readonly MultiResult[]>): ZkReply {
  if (!outcome.ok) return reply(outcome, () => ({}));
  const failure = firstFailure(outcome.value);
  if (failure !== undefined) throwIfSessionLost(failure.code);
  return { ...EMPTY_REPLY, code: failure?.code ?? ErrorCode.ok, results: outcome.value.map(resultReply) };
}

function resultReply(result: MultiResult): ZkReply {
  switch (result.type) {
    case OpCode.create:
    case OpCode.create2:
      return { ...EMPTY_REPLY, path: result.record.path };
    case OpCode.setData:
      return { ...EMPTY_REPLY, stat: statOf(result.record.stat) };
    case OpCode.error:
      return { ...EMPTY_REPLY, code: result.record.err };
    default:
      return EMPTY_REPLY;
  }
}

/** True if a step failed only because ZooKeeper was stalled or the session ended. */
export function isOutage(error: unknown): boolean {
  const code = errorCode(error);
  return code === "ERR_ZOOKEEPER_STALLED" || code === "ERR_ZOOKEEPER_SESSION";
}

/** Throws ERR_ZOOKEEPER_SESSION if the code means that the session has ended. */
export function throwIfSessionLost(code: number): void {
  if (code === ErrorCode.sessionExpired || code === ErrorCode.connectionLoss || code === ErrorCode.authFailed) {
    throw new OperationalError("ERR_ZOOKEEPER_SESSION", `the ZooKeeper session has ended (code ${code})`);
  }
}

function multiOp(op: ZkWrite | ZkCheck): MultiOp {
  switch (op.op) {
    case "create":
      return createOp(op.path, op.data, CREATE_FLAGS[op.mode]);
    case "setData":
      return setDataOp(op.path, op.data, op.version);
    case "delete":
      return deleteOp(op.path, op.version);
    case "check":
      return checkOp(op.path, op.version);
    default:
      return assertNever(op);
  }
}

function statOf(stat: Stat): ZkStat {
  return {
    czxid: stat.czxid,
    mzxid: stat.mzxid,
    ctime: stat.ctime,
    version: stat.version,
    cversion: stat.cversion,
    pzxid: stat.pzxid,
    numChildren: stat.numChildren,
    ephemeralOwner: stat.ephemeralOwner,
  };
}
