import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import type { ConnectOptions } from "../../../host/net.ts";
import { Scheduler } from "../../../host/scheduler/scheduler.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { HostFaults } from "./fault-state.ts";
import { GatedConnection, type Gate } from "./gated-connection.ts";

/**
 * Wraps a node's host so that the node can be paused or cut off from others without root. A pause holds its timers and
 * all of its connections; unlike SIGSTOP, it lets the process notice that the test has died. A cut holds the
 * connections that this node opens to the given ports, in both directions.
 */
export class FaultyHost<Inner extends Host> {
  readonly host: Inner;
  readonly #inner: Inner;
  #faults: HostFaults;
  readonly #waiting = new Set<{ readonly gate: Gate; readonly action: () => void }>();

  constructor(inner: Inner, faults: HostFaults) {
    this.#inner = inner;
    this.#faults = faults;
    const pause = this.#gate(() => this.#faults.isPaused);
    const timers: Host["timers"] = {
      after: (delayMs, callback): Timer => {
        let isCancelled = false;
        const timer = inner.timers.after(delayMs, () => pause.whenOpen(() => isCancelled || callback()));
        return {
          cancel: () => {
            isCancelled = true;
            timer.cancel();
          },
        };
      },
      soon: (callback) => inner.timers.soon(() => pause.whenOpen(callback)),
    };
    this.host = {
      ...inner,
      timers,
      scheduler: new Scheduler(inner.clock, timers),
      net: {
        ...inner.net,
        listen: (options, onConnection) =>
          inner.net.listen(options, (connection) => onConnection(new GatedConnection(connection, pause))),
        connect: async (options) => {
          const gate = this.#gate(() => this.#faults.isPaused || this.#faults.cutPorts.includes(options.port));
          if (gate.isShut()) await this.#opened(gate, options);
          return new GatedConnection(await inner.net.connect(options), gate);
        },
      },
      tls: {
        check: (credentials) => inner.tls.check(credentials),
        selfTest: (server, client) => inner.tls.selfTest(server, client),
        accept: (gated, options) => (gated as GatedConnection).secured((real) => inner.tls.accept(real, options)),
        connect: (gated, options) => (gated as GatedConnection).secured((real) => inner.tls.connect(real, options)),
      },
    } satisfies Host;
  }

  set(faults: HostFaults): void {
    this.#faults = faults;
    for (const waiting of this.#waiting) {
      if (waiting.gate.isShut()) continue;
      this.#waiting.delete(waiting);
      // Each in a turn of its own, as the host would have called them.
      this.#inner.timers.soon(() => waiting.gate.whenOpen(waiting.action));
    }
  }

  #gate(isShut: () => boolean): Gate {
    const gate: Gate = {
      isShut,
      whenOpen: (action) => (isShut() ? void this.#waiting.add({ gate, action }) : action()),
    };
    return gate;
  }

  #opened(gate: Gate, { host, port, timeoutMs }: ConnectOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = this.host.timers.after(timeoutMs, () =>
        reject(
          new OperationalError(
            "ETIMEDOUT",
            `connection to ${formatAddress({ host, port })} timed out after ${timeoutMs} ms`,
          ),
        ),
      );
      gate.whenOpen(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}
