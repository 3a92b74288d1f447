import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import { Backoff, Sleeper } from "../../host/wait.ts";
import type { Address } from "../../lib/network/address.ts";
import { connectToMember, type ZooKeeperSecurity } from "./security.ts";

/**
 * Upper bounds of the random backoff after all servers have failed. It starts short because an ensemble that has just
 * been started becomes available quickly.
 */
const RECONNECT_PAUSE_MS_FIRST = 30;
const RECONNECT_PAUSE_MS_MAX = 1000;

/** Tries an ensemble's servers in turn, in a random order, and backs off when all of them have failed. */
export class Dialer {
  readonly #host: Host;
  readonly #servers: readonly Address[];
  readonly #security: ZooKeeperSecurity | undefined;
  #isStopped = false;
  readonly #sleeper: Sleeper;
  #abandonConnect: (() => void) | undefined;

  constructor(host: Host, servers: readonly Address[], security: ZooKeeperSecurity | undefined) {
    this.#host = host;
    this.#sleeper = new Sleeper(host.timers);
    this.#servers = servers;
    this.#security = security;
  }

  /** Runs until `stop`. `serve` resolves when its connection has ended, with true if it had a session. */
  async run(serve: (server: Address) => Promise<boolean>): Promise<void> {
    const servers = shuffle(this.#servers, this.#host);
    let failures = 0;
    const backoff = new Backoff(RECONNECT_PAUSE_MS_FIRST, RECONNECT_PAUSE_MS_MAX);
    for (let attempt = 0; !this.#isStopped; attempt++) {
      if (failures >= servers.length) {
        await this.#sleeper.sleep(this.#host.random.below(backoff.next()));
        failures = 0;
      }
      const server = servers[attempt % servers.length];
      if (server === undefined || this.#isStopped) return;
      if (await serve(server)) {
        failures = 0;
        backoff.reset();
      } else failures += 1;
    }
  }

  /** Resolves with undefined as soon as `stop` is called, because an unreachable server takes the whole timeout. */
  connect(server: Address, timeoutMs: number): Promise<Connection | undefined> {
    return new Promise((resolve, reject) => {
      this.#abandonConnect = () => resolve(undefined);
      connectToMember(this.#host, { ...server, timeoutMs }, this.#security).then(
        (connection) => (this.#isStopped ? connection.destroy() : resolve(connection)),
        reject,
      );
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#abandonConnect?.();
    this.#sleeper.close();
  }
}

function shuffle<T>(items: readonly T[], host: Host): T[] {
  const shuffled = [...items];
  for (let last = shuffled.length - 1; last > 0; last--) {
    const other = host.random.below(last + 1);
    [shuffled[last], shuffled[other]] = [shuffled[other] as T, shuffled[last] as T];
  }
  return shuffled;
}
