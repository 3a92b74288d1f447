import type { Host } from "../../../host/host.ts";
import { Sleeper } from "../../../host/wait.ts";
import type { Address } from "../../../lib/network/address.ts";
import { parseEnsemble, type Ensemble, type Member } from "../../config/ensemble.ts";
import { Connections, type ConnectionsOptions } from "./connections.ts";
import { decodeNotification, encodeNotification } from "./notification.ts";

const RESPONSE_MS_MAX = 2000;
/** Above the ids of members, so that the other end keeps the connection. */
const ID_MIN = 2 ** 40;
const ID_RANGE = 2 ** 30;
const NO_VOTE = { leader: 0, zxid: 0, round: 0, peerEpoch: 0 };

export interface ProbeOptions {
  readonly host: Pick<Host, "clock" | "net" | "timers" | "log" | "fail" | "random">;
  readonly secured: ConnectionsOptions["secured"];
}

/**
 * Asks an election port for its vote, under an id that no member has. Every member responds to that, Apache's too,
 * except the one that asks. So a response is from another process, whatever NAT or proxy is in between.
 */
export class Probe {
  readonly #options: ProbeOptions;
  readonly #sleeper: Sleeper;
  #id: number | undefined;

  constructor(options: ProbeOptions) {
    this.#options = options;
    this.#sleeper = new Sleeper(options.host.timers);
  }

  /** The config of the other process that responds at `address`. Undefined if none does. One call at a time. */
  async ask(self: Member, address: Address): Promise<Ensemble | undefined> {
    const { host, secured } = this.#options;
    this.#id ??= ID_MIN + host.random.below(ID_RANGE);
    let config: Ensemble | undefined;
    const connections = new Connections({
      host,
      id: this.#id,
      address: { host: self.host, port: self.electionPort },
      listenHost: undefined,
      addressOf: () => address,
      connectTimeoutMs: RESPONSE_MS_MAX,
      handshakeTimeoutMs: RESPONSE_MS_MAX,
      bindTries: 1,
      secured,
      onMessage: (_from, message) => {
        const text = decodeNotification(message)?.config;
        config = text === undefined ? undefined : parseEnsemble(text);
        this.#sleeper.wake();
      },
    });
    connections.send(self.id, encodeNotification("looking", NO_VOTE, Buffer.alloc(0)));
    await this.#sleeper.sleep(RESPONSE_MS_MAX);
    await connections.close();
    return config;
  }

  /** Call for each message at this member's election port. If it is the probe's own, it must get no response. */
  intercept(from: number): boolean {
    if (from !== this.#id) return false;
    this.#sleeper.wake();
    return true;
  }

  close(): void {
    this.#sleeper.close();
  }
}
