import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { AssertionFailure } from "../../lib/assert.ts";
import { toHex, type SessionId, type Zxid } from "../protocol/ids.ts";
import type { DataTree } from "../tree/tree.ts";
import { describeBuckets } from "./expiry-queue.ts";
import type { Role } from "./role.ts";
import type { ClientServer } from "./server.ts";
import type { SessionIds } from "./session-ids.ts";
import { SessionTracker } from "./session-tracker.ts";
import { Ticker } from "./ticker.ts";

/** An election that ends sooner than this, or than one tick, does not start read-only mode. */
const GRACE_MS_MIN = 2000;

/**
 * Serves reads from `tree` if `election` takes long, and closes all client connections before passing on its result.
 * Does nothing unless readonlymode.enabled is set. Source: QuorumPeer.run.
 */
export function readOnlyDuring<T>(
  election: Promise<T>,
  server: ClientServer,
  tree: DataTree,
  sessionIds: SessionIds,
): Promise<T> {
  const { host, config } = server;
  if (!config.readonlymodeEnabled) return election;
  const grace: Timer = host.timers.after(Math.max(GRACE_MS_MIN, config.tickTime), () => {
    server.serve(new ReadOnlyRole(host, { tree, sessionIds, tickMs: config.tickTime }));
    host.log.info("Started read-only mode: serving possibly stale reads until there is a quorum", {
      zxid: `0x${toHex(tree.lastZxid)}`,
    });
  });
  return election.finally(() => {
    grace.cancel();
    if (server.role === undefined) return;
    server.stopServing();
    host.log.info("Ended read-only mode");
  });
}

interface ReadOnlyOptions {
  readonly tree: DataTree;
  readonly sessionIds: SessionIds;
  readonly tickMs: number;
}

/**
 * The role of a member without a quorum. It has no transactions and no access to the log: the server refuses writes
 * before they reach it. Sessions that start here exist only in this object. The ensemble's sessions may attach, but only
 * a leader can end them. Source: ReadOnlyZooKeeperServer, which applies both to its tree.
 */
class ReadOnlyRole implements Role {
  readonly mode = "read-only";
  readonly outstandingMax = Infinity;
  readonly tree: DataTree;
  readonly #host: Host;
  readonly #sessionIds: SessionIds;
  readonly #localSessions: SessionTracker;
  readonly #ticker: Ticker;

  constructor(host: Host, { tree, sessionIds, tickMs }: ReadOnlyOptions) {
    this.tree = tree;
    this.#host = host;
    this.#sessionIds = sessionIds;
    this.#localSessions = new SessionTracker(tickMs, [], host.clock.monotonicMs());
    this.#ticker = new Ticker(host, tickMs, (now) => {
      for (const session of this.#localSessions.expire(now)) this.#localSessions.remove(session);
    });
  }

  get latestZxid(): Zxid {
    return this.tree.lastZxid;
  }

  get lastProposed(): Zxid {
    return this.tree.lastZxid;
  }

  start(): void {
    this.#ticker.start();
  }

  stop(): void {
    this.#ticker.stop();
  }

  newSession(timeoutMs: number): SessionId {
    const id = this.#sessionIds.next(this.tree.sessions);
    this.#localSessions.add(id, timeoutMs, this.#host.clock.monotonicMs());
    return id;
  }

  touch(session: SessionId, timeoutMs: number): boolean {
    return (
      this.tree.sessions.has(session) || this.#localSessions.touch(session, timeoutMs, this.#host.clock.monotonicMs())
    );
  }

  revalidate(session: SessionId, timeoutMs: number, settle: (alive: boolean) => void): void {
    settle(this.touch(session, timeoutMs));
  }

  forgetSession(session: SessionId): void {
    this.#localSessions.remove(session);
  }

  submit(): never {
    throw new AssertionFailure("a read-only member takes no writes");
  }

  sync(): never {
    return this.submit();
  }

  apply(): never {
    return this.submit();
  }

  sessionExpiries(): ReturnType<SessionTracker["expiries"]> {
    return this.#localSessions.expiries(this.#host.clock.monotonicMs());
  }

  describeSessions(): string[] {
    return describeBuckets("Session", this.#host.clock, this.sessionExpiries(), (id) => `0x${toHex(id)}`);
  }

  mntrValues(): Readonly<Record<string, number>> {
    return {};
  }
}
