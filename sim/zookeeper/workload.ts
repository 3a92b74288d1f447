import type { Host } from "../../src/host/host.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { ZooKeeperClient, type Outcome } from "../../src/zookeeper/client/client.ts";
import { checkOp, createOp, deleteOp, OPEN_ACL, setDataOp } from "../../src/zookeeper/client/operations.ts";
import { CreateFlag, ErrorCode, type MultiOp } from "../../src/zookeeper/client/vocabulary.ts";
import type { SessionId, Zxid } from "../../src/zookeeper/protocol/ids.ts";

/** A watch that a client has set. */
export interface Registration {
  readonly client: string;
  readonly session: SessionId;
  readonly kind: "data" | "exist" | "child";
  readonly path: string;
  /** The highest zxid that the client had seen when it set the watch. */
  readonly zxid: Zxid;
  fired: boolean;
}

export interface WorkloadOptions {
  readonly connect: string;
  readonly sessionTimeoutMs: number;
  /** The number of concurrent request loops. */
  readonly depth: number;
  /** The longest pause between two requests of one loop. */
  readonly pauseMsMax: number;
  /** The number of large znodes, which make snapshots slow. */
  readonly largeZnodes: number;
  /** Called after a successful write, so that another client can read at once. */
  readonly written: () => void;
  /** The highest zxid in any response to this client. */
  readonly seen: () => Zxid;
}

const REGISTERS = ["/registers/a", "/registers/b", "/registers/c", "/registers/d"];
const BRANCHES = ["/tree/x", "/tree/x/y", "/tree/x/y/z", "/tree/x/w", "/tree/v", "/tree/u"];
const QUEUE_LENGTH_MAX = 12;
const LARGE_ZNODE_BYTES = 24_000;
const ROOTS = ["/registers", "/tree", "/queue", "/owned", ...REGISTERS];

type Action = (worker: Worker) => Promise<unknown>;

/** A client that sends random requests of every kind, concurrently, to a few shared znodes. */
export class Worker {
  readonly client: ZooKeeperClient;
  readonly registrations: Registration[] = [];
  readonly name: string;
  readonly draws: Prng;
  /** The number of its sessions that have expired. */
  expired = 0;
  readonly #host: Host;
  readonly #options: WorkloadOptions;
  readonly #versions = new Map<string, number>();
  #values = 0;
  #over = false;
  #lanes: Promise<unknown> = Promise.resolve();

  constructor(host: Host, name: string, draws: Prng, options: WorkloadOptions) {
    this.#host = host;
    this.name = name;
    this.draws = draws;
    this.#options = options;
    const { connect, sessionTimeoutMs } = options;
    // A reconnect resends all that is in flight. With a whole burst, a slow ensemble would never catch up.
    this.client = new ZooKeeperClient(host, { connect, sessionTimeoutMs, requestsInFlightMax: 20 });
    this.client.listen({ expired: () => (this.expired += 1) });
  }

  start(): void {
    this.client.start();
    this.#lanes = Promise.all(Array.from({ length: this.#options.depth }, () => this.#lane()));
  }

  /** Stops sending, and resolves when the requests in flight have completed. */
  async stop(): Promise<void> {
    this.#over = true;
    await this.#lanes;
  }

  /** Sends many writes at once, so that slow members fall behind. */
  async burst(count: number): Promise<void> {
    await Promise.all(
      Array.from({ length: count }, (): Promise<Outcome<unknown>> => {
        const path = this.draws.pick(REGISTERS);
        return this.draws.chance(1, 8) ? this.client.sync(path) : this.client.setData(path, this.value());
      }),
    );
  }

  get largeZnodes(): number {
    return this.#options.largeZnodes;
  }

  load(): Buffer {
    this.#values += 1;
    return Buffer.alloc(LARGE_ZNODE_BYTES, `${this.name}.${this.#values} `);
  }

  written(): void {
    this.#options.written();
  }

  /** A sync and a read, which must see all completed writes on any member. */
  async syncAndRead(): Promise<void> {
    if (this.#over) return;
    const path = this.draws.pick(REGISTERS);
    await Promise.all([this.client.sync(path), this.client.getData(path)]);
  }

  value(): Buffer | null {
    this.#values += 1;
    if (this.draws.chance(1, 50)) return null;
    const text = `${this.name}.${this.#values}`;
    return Buffer.from(text.padEnd(this.draws.chance(1, 20) ? this.draws.between(500, 3000) : text.length, "."));
  }

  /** The expected version for a conditional write: the last known one, the next one, or -1 for any. */
  version(path: string): number {
    const known = this.#versions.get(path);
    if (known === undefined || this.draws.chance(1, 6)) return -1;
    return this.draws.chance(1, 8) ? known + 1 : known;
  }

  learn(path: string, version: number | undefined): void {
    if (version === undefined) this.#versions.delete(path);
    else this.#versions.set(path, version);
  }

  /** Returns a watcher for one call in three. */
  watcher(
    kind: Registration["kind"],
    path: string,
  ): { readonly watcher: (() => void) | undefined; readonly set: () => void } {
    if (!this.draws.chance(1, 3)) return { watcher: undefined, set: () => undefined };
    let registration: Registration | undefined;
    let fired = false;
    return {
      watcher: () => {
        fired = true;
        if (registration !== undefined) registration.fired = true;
      },
      set: () => {
        const { session } = this.client;
        if (session === undefined) return;
        registration = { client: this.name, session: session.id, kind, path, zxid: this.#options.seen(), fired };
        this.registrations.push(registration);
      },
    };
  }

  async #lane(): Promise<void> {
    for (const path of ROOTS) await this.client.create(path, this.value());
    while (!this.#over) {
      await pickAction(this.draws)(this);
      await this.#pause(this.draws.below(this.#options.pauseMsMax * 1000 + 1) / 1000);
    }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#host.timers.after(ms, resolve);
    });
  }
}

const setRegister: Action = async (worker) => {
  const path = worker.draws.pick(REGISTERS);
  const outcome = await worker.client.setData(path, worker.value(), worker.version(path));
  worker.learn(path, outcome.ok ? outcome.value.version : undefined);
  if (outcome.ok) worker.written();
};

const getData: Action = async (worker) => {
  const path = worker.draws.pick([...REGISTERS, ...BRANCHES]);
  const { watcher, set } = worker.watcher("data", path);
  const outcome = await worker.client.getData(path, watcher);
  worker.learn(path, outcome.ok ? outcome.value.stat.version : undefined);
  if (outcome.ok) set();
};

const exists: Action = async (worker) => {
  const path = worker.draws.pick(BRANCHES);
  // The response decides whether this becomes a data watch or an exists watch. `existsNot` tracks the latter.
  const here = worker.watcher("data", path);
  const outcome = await worker.client.exists(path, here.watcher);
  if (outcome.ok) here.set();
};

const existsNot: Action = async (worker) => {
  const path = worker.draws.pick(BRANCHES);
  const { watcher, set } = worker.watcher("exist", path);
  const outcome = await worker.client.exists(path, watcher);
  if (!outcome.ok && outcome.code === ErrorCode.noNode) set();
};

const getChildren: Action = async (worker) => {
  const path = worker.draws.pick(["/", "/queue", "/owned", "/tree", ...BRANCHES]);
  const { watcher, set } = worker.watcher("child", path);
  const outcome = await worker.client.getChildren(path, watcher);
  if (outcome.ok) set();
};

const syncAndGet: Action = async (worker) => {
  const path = worker.draws.pick(REGISTERS);
  const [, outcome] = await Promise.all([worker.client.sync(path), worker.client.getData(path)]);
  worker.learn(path, outcome.ok ? outcome.value.stat.version : undefined);
};

const createBranch: Action = async (worker) => {
  const path = worker.draws.pick(BRANCHES);
  await worker.client.create(path, worker.value(), {
    flags: worker.draws.chance(1, 6) ? CreateFlag.ephemeral : CreateFlag.persistent,
  });
  worker.learn(path, 0);
};

const deleteBranch: Action = async (worker) => {
  const path = worker.draws.pick(BRANCHES);
  await worker.client.delete(path, worker.version(path));
};

const churnEphemeral: Action = async (worker) => {
  const path = `/owned/${worker.name}-${worker.draws.below(4)}`;
  if (worker.draws.chance(1, 3)) await worker.client.delete(path);
  else await worker.client.create(path, worker.value(), { flags: CreateFlag.ephemeral });
};

const queue: Action = async (worker) => {
  const outcome = await worker.client.getChildren("/queue");
  if (!outcome.ok) return;
  const [first, ...others] = outcome.value.children.toSorted();
  if (first !== undefined && others.length >= worker.draws.below(QUEUE_LENGTH_MAX))
    await worker.client.delete(`/queue/${first}`);
  else
    await worker.client.create("/queue/item-", worker.value(), {
      flags: worker.draws.pick([CreateFlag.persistentSequential, CreateFlag.ephemeralSequential]),
    });
};

const multi: Action = async (worker) => {
  const { draws } = worker;
  const operations = Array.from({ length: draws.between(1, 4) }, (): MultiOp => {
    const register = draws.pick(REGISTERS);
    const branch = draws.pick(BRANCHES);
    switch (draws.below(6)) {
      case 0:
        return checkOp(register, worker.version(register));
      case 1:
        return createOp(branch, worker.value());
      case 2:
        return deleteOp(branch, worker.version(branch));
      case 3:
        return createOp("/queue/many-", worker.value(), CreateFlag.persistentSequential);
      default:
        return setDataOp(register, worker.value(), worker.version(register));
    }
  });
  await worker.client.multi(operations);
};

const acls: Action = async (worker) => {
  const path = worker.draws.pick(REGISTERS);
  const outcomes: Promise<Outcome<unknown>>[] = [
    worker.client.setACL(path, OPEN_ACL, worker.draws.chance(1, 4) ? worker.draws.below(5) : -1),
    worker.client.getACL(path),
  ];
  await Promise.all(outcomes);
};

const writeLargeZnode: Action = async (worker) => {
  if (worker.largeZnodes === 0) return;
  const path = `/ballast-${worker.draws.below(worker.largeZnodes)}`;
  const outcome = await worker.client.setData(path, worker.load());
  if (!outcome.ok && outcome.code === ErrorCode.noNode) await worker.client.create(path, worker.load());
};

const ACTIONS: readonly (readonly [weight: number, action: Action])[] = [
  [10, setRegister],
  [8, getData],
  [3, exists],
  [3, existsNot],
  [4, getChildren],
  [4, syncAndGet],
  [5, createBranch],
  [4, deleteBranch],
  [4, churnEphemeral],
  [5, queue],
  [4, multi],
  [1, acls],
  [2, writeLargeZnode],
];

const WEIGHTS = ACTIONS.reduce((sum, [weight]) => sum + weight, 0);

function pickAction(draws: Prng): Action {
  let left = draws.below(WEIGHTS);
  for (const [weight, action] of ACTIONS) {
    if (left < weight) return action;
    left -= weight;
  }
  return setRegister;
}
