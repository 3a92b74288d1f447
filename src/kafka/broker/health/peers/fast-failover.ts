import type { Host } from "../../../../host/host.ts";
import type { Logger } from "../../../../host/log.ts";
import { formatAddress, type Address } from "../../../../lib/network/address.ts";
import { isOperational, toError } from "../../../../lib/error.ts";
import type { TaskGroup } from "../../../../lib/async/task-group.ts";
import type { PeerLink } from "../../../client/connection/peer-link.ts";
import { brokerOfPath, paths } from "../../../znodes/paths.ts";
import {
  answerProbe,
  createProbe,
  readBrokersWith,
  removeProbe,
  removeSilentBroker,
  sendLivenessProbe,
  type Incarnation,
} from "../../../znodes/probes.ts";
import type { Step } from "../../../znodes/requests.ts";
import { isOutage, type ZooKeeperSession } from "../../../znodes/zookeeper-session.ts";
import { CrashDetector } from "./crash-detector.ts";
import type { Peer, PeerTable } from "./peer-table.ts";

export interface FastFailoverOptions {
  readonly host: Pick<Host, "clock" | "timers" | "fail">;
  readonly log: Logger;
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  readonly peers: PeerTable;
  open(address: Address): PeerLink;
}

/**
 * Removes the registration of a broker whose process has died, without waiting for its session to expire, and answers
 * the probes by which other brokers tell whether this one has. See docs/internals/failover.md.
 */
export class FastFailover {
  readonly #options: FastFailoverOptions;
  readonly #unlisten: () => void;
  #self: Incarnation | undefined;
  #isClosed = false;
  #hasWarned = false;

  constructor(options: FastFailoverOptions) {
    this.#options = options;
    this.#unlisten = options.zookeeper.listen({
      watch: ({ kind, path }) => {
        const self = this.#self;
        if (self === undefined) return;
        if (path === paths.probe(self.id, self.epoch)) options.tasks.run(() => this.#run(answerProbe(self)));
        else if (path === paths.brokers || (kind === "dataChanged" && brokerOfPath(path) !== undefined))
          options.tasks.run(() => this.#watchPeers());
      },
      // The broker registers again in a new session.
      sessionExpired: () => undefined,
      sessionStarted: () => undefined,
    });
  }

  /** Call after every registration. */
  join(epoch: number): void {
    const { brokerId, tasks } = this.#options;
    if (this.#isClosed) return;
    if (this.#self?.epoch !== epoch) this.#leave();
    const self = (this.#self = { id: brokerId, epoch });
    tasks.run(async () => {
      await this.#run(createProbe(self));
      await this.#run(answerProbe(self));
      await this.#watchPeers();
    });
  }

  /** Call before the listeners close, so that the other brokers do not take a shutdown for a crash. */
  close(): void {
    this.#isClosed = true;
    this.#unlisten();
    this.#leave();
    this.#options.peers.closeAll("crashDetector");
  }

  #leave(): void {
    const self = this.#self;
    if (self !== undefined) this.#options.tasks.run(() => this.#run(removeProbe(self)));
    this.#self = undefined;
  }

  async #watchPeers(): Promise<void> {
    const brokers = await this.#run(readBrokersWith("probe"));
    if (brokers === undefined || this.#isClosed) return;
    this.#options.peers.watchOnly("crashDetector", brokers, (peer) => this.#detectCrash(peer));
  }

  #detectCrash(peer: Peer): CrashDetector {
    const { host, log, brokerId } = this.#options;
    return new CrashDetector({
      host,
      link: this.#options.open(peer.address),
      probe: () => this.#run(sendLivenessProbe(peer, brokerId)),
      remove: async (probeVersion) => {
        if ((await this.#run(removeSilentBroker(peer, probeVersion))) !== true) return;
        log.warn("Removed the registration of a dead broker", {
          broker: peer.id,
          reason: `${formatAddress(peer.address)} refuses connections, and the broker did not answer a probe`,
        });
      },
    });
  }

  /** Resolves with undefined if the step fails. That is never fatal, because sessions still expire. */
  async #run<T>(step: Step<T>): Promise<T | undefined> {
    try {
      return await this.#options.zookeeper.run(step);
    } catch (error) {
      if (!isOperational(error)) throw error;
      if (isOutage(error) || this.#hasWarned) return undefined;
      this.#hasWarned = true;
      this.#options.log.warn("Fast failover failed; a dead broker may lead until its ZooKeeper session expires", {
        reason: toError(error).message,
      });
      return undefined;
    }
  }
}
