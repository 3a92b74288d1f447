import type { Host } from "../../../host/host.ts";
import type { BrokerHooks } from "../../../kafka/broker/startup/start.ts";
import { NO_HOST_FAULTS, type FaultState } from "./fault-state.ts";
import { FaultyHost } from "./faulty-host.ts";
import { Injector } from "./injector.ts";
import { LeaderEpochs } from "./leader-epochs.ts";
import { claimHit } from "./tally.ts";

/** The hooks of one node of `startCluster()`. No other server creates them. */
export class NodeFaults<Inner extends Host> {
  readonly host: Inner;
  readonly hooks: BrokerHooks;
  readonly #faulty: FaultyHost<Inner>;
  readonly #injector: Injector;
  readonly #epochs = new LeaderEpochs();
  #state: FaultState;

  constructor(inner: Inner, state: FaultState) {
    this.#state = state;
    this.#faulty = new FaultyHost(inner, state.host);
    this.host = this.#faulty.host;
    this.#injector = new Injector(this.host.timers, state, ({ tally, times }) => claimHit(tally, state.node, times));
    this.#epochs.set(state);
    this.hooks = {
      wrapRoutes: (routes, nameOf) => this.#injector.wrapRoutes(routes.map(this.#epochs.watch), nameOf),
      firstLeaderEpoch: this.#epochs.firstOf,
      // `isolate()` gives a leader that knows nothing of its replacement, even just after another test has paused it.
      trustsRoles: () => this.#state.isIsolated,
    };
  }

  get state(): FaultState {
    return this.#state;
  }

  set(state: FaultState): void {
    this.#state = state;
    this.#faulty.set(state.host);
    this.#injector.set(state);
    this.#epochs.set(state);
  }

  /** Releases all that is held back, and with it every timer that the hooks have set. */
  clear(): void {
    this.set({ ...this.#state, host: NO_HOST_FAULTS, isIsolated: false, injections: [], isResetting: false });
  }
}
