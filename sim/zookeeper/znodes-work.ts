import type { Host } from "../../src/host/host.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import type { World } from "../../src/host/sim/world.ts";
import { must } from "../../src/lib/assert.ts";
import { errorCode, toError } from "../../src/lib/error.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { counterOf, epochOf, toHex } from "../../src/zookeeper/protocol/ids.ts";
import { CreateFlag, OpCode } from "../../src/zookeeper/protocol/op-codes.ts";
import type { Transaction } from "../../src/zookeeper/protocol/transactions.ts";
import { checkHistory, describe } from "./check-history.ts";
import { checkSessions, checkSyncs } from "./check-sessions.ts";
import { checkRegistrations, WatchCheck } from "./check-watches.ts";
import { CLIENT_PORT, type ClientTap } from "./client-tap.ts";
import type { Draw } from "./draw.ts";
import type { Histories } from "./history.ts";
import { Violation } from "./violation.ts";
import { Worker } from "./workload.ts";

export interface ZnodesOutcome {
  /** Epochs with at least one commit. */
  readonly epochs: number;
  readonly transactions: number;
  readonly acknowledged: number;
  readonly reads: number;
  readonly syncs: number;
  /** Successful requests of this workload's clients, excluding those of brokers and of the checker. */
  readonly operations: number;
  readonly watchEvents: number;
  readonly sessionsOpened: number;
  readonly sessionsExpired: number;
}

export interface ZnodesOptions {
  readonly world: World;
  readonly tap: ClientTap;
  readonly histories: Histories;
  /** In order of server id, starting at 1. */
  readonly members: readonly { readonly node: SimNode; readonly isVoter: boolean }[];
  readonly checkerNode: SimNode;
  /** The longest session timeout of any client outside this workload. */
  readonly othersSessionMs?: number;
  readonly draw: Pick<Draw, "clients" | "largeZnodes" | "tickMs">;
}

const CLIENT_NAME = "zclient";
const CONVERGE_MS_MAX = 60_000;

/**
 * The ZooKeeper workload and its final checks. Besides the invariants of the check-*.ts files:
 * 1. After healing, there is one leader and every member accepts a write in time.
 * 2. Without faults, live clients keep their sessions and dead clients' sessions expire.
 * 3. All members end with the same history and the same tree, also after a restart.
 */
export class ZnodesWork {
  readonly clients: readonly SimNode[];
  readonly #options: ZnodesOptions;
  readonly #workers = new Map<SimNode, Worker>();
  readonly #readerDraws: Prng;
  #workerCount = 0;
  #probeCount = 0;
  #convergedMs = 0;

  constructor(options: ZnodesOptions) {
    const { world, draw } = options;
    this.#options = options;
    this.clients = draw.clients.map((_, index) => world.addNode(`${CLIENT_NAME}${index + 1}`));
    this.#readerDraws = world.prng("looks");
  }

  start(): void {
    for (const node of this.clients) this.#startClient(node);
  }

  /** Starts a new process on a client node. */
  restart(node: SimNode): void {
    node.start();
    this.#startClient(node);
  }

  /** Has one client send many writes at once. */
  burst(dice: number, count: number): void {
    const node = must(this.clients[dice % this.clients.length], "client");
    if (node.up) void this.#workers.get(node)?.burst(count);
  }

  #startClient(node: SimNode): void {
    const { world, tap, members, draw } = this.#options;
    const drawn = must(draw.clients[this.clients.indexOf(node)], "draw of a client");
    this.#workerCount += 1;
    const name = `${node.name}#${this.#workerCount}`;
    const worker = new Worker(tap.wrap(node.host, name), name, world.prng(`workload/${name}`), {
      ...drawn,
      largeZnodes: draw.largeZnodes,
      written: () => this.#readAfterWrite(node),
      connect: members.map((member) => `${member.node.name}:${CLIENT_PORT}`).join(","),
      seen: () => tap.seenBy(name),
    });
    this.#workers.set(node, worker);
    worker.start();
  }

  /** Has another client read immediately after a write. */
  #readAfterWrite(writer: SimNode): void {
    const others = this.clients.filter((node) => node !== writer && node.up && !node.paused);
    if (others.length > 0) void this.#workers.get(this.#readerDraws.pick(others))?.syncAndRead();
  }

  /** Turns a timeout into a liveness violation that lists the unanswered requests. */
  async expectLiveness<T>(promise: Promise<T>): Promise<T> {
    try {
      return await promise;
    } catch (error) {
      if (errorCode(error) !== "ETIMEDOUT") throw error;
      const waiting = this.#options.tap.unanswered().map((call) => `  ${describe(call)}`);
      throw new Violation("liveness", `requests without a response:\n${waiting.join("\n")}\n${toError(error).message}`);
    }
  }

  /** Invariant 1. */
  async converge(): Promise<void> {
    const { world, members, checkerNode } = this.#options;
    await this.expectWrites(
      members.map(({ node }) => node),
      CONVERGE_MS_MAX,
    );
    const modes = await world.settle(Promise.all(members.map(({ node }) => modeOf(checkerNode.host, node.name))));
    const wrong = members.filter(({ isVoter }, index) => (modes[index] === "observer") === isVoter);
    if (modes.filter((mode) => mode === "leader").length !== 1 || wrong.length > 0)
      throw new Violation("one leader", `the members are ${modes.join(", ")}`);
    this.#convergedMs = world.nowMs;
  }

  /** Each of these members must accept a write in time, whatever fault is active. */
  async expectWrites(members: readonly SimNode[], withinMs: number): Promise<void> {
    const written = members.map(async (node) => {
      const probe = this.#probeClient(node);
      while (!(await probe.create("/visit-", Buffer.from("visited"), { flags: CreateFlag.persistentSequential })).ok);
      await probe.close();
    });
    await this.#options.world.settle(Promise.all(written), withinMs);
  }

  #probeClient(node: SimNode): ZooKeeperClient {
    this.#probeCount += 1;
    const probe = new ZooKeeperClient(
      this.#options.tap.wrap(this.#options.checkerNode.host, `judge#${this.#probeCount}`),
      {
        connect: `${node.name}:${CLIENT_PORT}`,
        sessionTimeoutMs: this.#options.draw.tickMs * 20,
      },
    );
    probe.start();
    return probe;
  }

  /** Invariant 2. Kills one client and waits out the session timeouts, running `meanwhile` during the wait. */
  async checkSessionExpiry(meanwhile?: () => Promise<void>): Promise<void> {
    const { world, draw } = this.#options;
    await world.run({ untilMs: this.#convergedMs + 2000 });
    const [left, ...kept] = this.clients;
    const before = kept.map((node) => ({
      worker: this.#worker(node),
      session: this.#worker(node).client.session?.id,
      expired: this.#worker(node).expired,
    }));
    must(left, "client").kill();
    this.#workers.delete(must(left, "client"));
    await world.settle(Promise.all(kept.map((node) => this.#worker(node).stop())));
    // Abandoned sessions expire within the longest timeout plus a tick. Live clients keep pinging.
    const untilMs =
      Math.max(
        world.nowMs + Math.max(...draw.clients.map(({ sessionTimeoutMs }) => sessionTimeoutMs)),
        this.#convergedMs + (this.#options.othersSessionMs ?? 0),
      ) +
      draw.tickMs * 4;
    await meanwhile?.();
    await world.run({ untilMs });
    for (const { worker, session, expired } of before) {
      if (worker.expired !== expired || worker.client.session?.id !== session)
        throw new Violation("sessions", `${worker.name} lost its session 0x${toHex(session ?? 0n)} without any fault`);
    }
  }

  #worker(node: SimNode): Worker {
    return must(this.#workers.get(node), `worker of ${node.name}`);
  }

  /** Closes all clients, calls `restart`, and checks everything that was observed against the final state. */
  async finalChecks({
    restart,
    staleMsMax,
  }: {
    readonly restart: () => void;
    readonly staleMsMax: number | undefined;
  }): Promise<ZnodesOutcome> {
    const { world, members, tap } = this.#options;
    const quiet = must((await this.#agreedHistory()).at(-1), "transaction").header.zxid;
    const workers = [...this.#workers.values()];
    const alive = new Set(workers.map((worker) => must(worker.client.session, "session").id));
    await world.settle(Promise.all(workers.map((worker) => worker.client.close())));
    restart();
    const dumps = await world.settle(
      Promise.all(members.map(({ node }) => dump(this.#probeClient(node)))),
      CONVERGE_MS_MAX,
    );
    for (const [index, text] of dumps.entries())
      if (text !== dumps[0])
        throw new Violation(
          "equal trees",
          `${members[index]?.node.name} has\n${text}\nand ${members[0]?.node.name}\n${dumps[0]}`,
        );

    const history = await this.#agreedHistory();
    const { transcripts } = tap;
    const watches = new WatchCheck();
    const model = checkHistory(history, transcripts, {
      reply: (reply, state) => watches.reply(reply, state),
      transaction: (zxid, state) => {
        if (zxid !== quiet) return;
        checkRegistrations(
          workers.flatMap((worker) => worker.registrations),
          state,
        );
        for (const [session, { closed }] of state.sessions)
          if (closed === undefined && !alive.has(session))
            throw new Violation("sessions", `0x${toHex(session)} has not expired`);
      },
    });
    watches.check(transcripts, model);
    checkSessions(transcripts, model, history);
    checkSyncs(transcripts, staleMsMax);
    const replies = transcripts
      .flatMap((transcript) => transcript.received)
      .filter((received) => received.kind === "reply");
    for (const { zxid, err } of replies) {
      world.mark(counterOf(zxid));
      world.mark(err);
    }
    const count = (...types: readonly number[]): number =>
      replies.filter(({ call, err }) => err === 0 && types.includes(call.type)).length;
    return {
      epochs: new Set(history.map(({ header }) => epochOf(header.zxid))).size,
      transactions: history.length,
      acknowledged: count(OpCode.create, OpCode.delete, OpCode.setData, OpCode.multi, OpCode.setACL),
      reads: count(OpCode.exists, OpCode.getData, OpCode.getChildren2),
      syncs: count(OpCode.sync),
      operations: replies.filter(
        ({ call, err }) => err === 0 && call.xid > 0 && call.transcript.client.startsWith(CLIENT_NAME),
      ).length,
      watchEvents: watches.events,
      sessionsOpened: model.sessions.size,
      sessionsExpired: history.filter(({ header }) => header.type === OpCode.closeSession && header.cxid === 0).length,
    };
  }

  /** Waits until all members have the same history, and returns it. */
  async #agreedHistory(): Promise<readonly Transaction[]> {
    for (let round = 0; ; round++) {
      await this.#options.world.run({ forMs: 1000 });
      const histories = [...this.#options.histories.all()];
      const [, first] = must(histories[0], "history");
      const other = histories.find(
        ([, history]) =>
          history.length !== first.length ||
          history.some(({ header }, index) => header.zxid !== first[index]?.header.zxid),
      );
      if (other === undefined) return first;
      if (round < 5) continue;
      const [id, history] = other;
      const at = history.findIndex(({ header }, index) => header.zxid !== first[index]?.header.zxid);
      const here = (transactions: readonly Transaction[]): string =>
        `0x${toHex(transactions[at < 0 ? Math.min(first.length, history.length) : at]?.header.zxid ?? 0)}`;
      throw new Violation(
        "equal histories",
        `z${id} has ${here(history)} (of ${history.length}) where z1 has ${here(first)} (of ${first.length})`,
      );
    }
  }
}

/** The member's mode according to `srvr`. */
async function modeOf(host: Host, member: string): Promise<string> {
  const connection = await host.net.connect({ host: member, port: CLIENT_PORT, timeoutMs: 5000 });
  return new Promise((resolve) => {
    let text = "";
    connection.start({
      data: (chunk) => (text += chunk.toString()),
      close: () => resolve(/^Mode: (.*)$/m.exec(text)?.[1] ?? text),
    });
    connection.write(Buffer.from("srvr"));
  });
}

/** Dumps the whole tree as one member serves it, and closes the client. */
async function dump(probe: ZooKeeperClient): Promise<string> {
  while (!(await probe.sync("/")).ok);
  const lines: string[] = [];
  const visit = async (path: string): Promise<void> => {
    const [node, below] = await Promise.all([probe.getData(path), probe.getChildren(path)]);
    if (!node.ok || !below.ok) throw new Violation("equal trees", `${path} can't be read`);
    const { data, stat } = node.value;
    lines.push(`${path} ${data === null ? "null" : data.toString()} ${Object.values(stat).map(String).join(" ")}`);
    await Promise.all(
      below.value.children
        .filter((name) => name !== "zookeeper")
        .map((name) => visit(path === "/" ? `/${name}` : `${path}/${name}`)),
    );
  };
  await visit("/");
  await probe.close();
  return lines.toSorted().join("\n");
}
