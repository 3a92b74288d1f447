import { Condition } from "../../../host/condition.ts";
import type { Logger } from "../../../host/log.ts";
import { consumerGroupHeartbeat } from "../../protocol/messages/consumer-group-heartbeat.ts";
import { writeShareGroupState } from "../../protocol/messages/share-group-state.ts";
import { PeerRequests, type Peers } from "../producers/peer-requests.ts";

/** A broker can be replaced under the same id and address, so a verdict is renewed after this time. */
const VERDICT_MS = { supported: 5000, lacking: 500 } as const;
/** A broker that takes longer to answer is probably dead, and must not stop the groups. */
const PROBE_WAIT_MS = 1000;

interface GroupProtocol {
  /** A broker has the protocol if it serves this API in this version or a later one. */
  readonly apiKey: number;
  readonly versionMin: number;
  readonly name: string;
  /** What users can do instead. */
  readonly alternative: string;
  readonly refusingMessage: string;
  readonly servingMessage: string;
}

export const CONSUMER_PROTOCOL: GroupProtocol = {
  apiKey: consumerGroupHeartbeat.key,
  // Kafka 3.9 on ZooKeeper lists version 0, but refuses it.
  versionMin: 1,
  name: "group.protocol=consumer",
  alternative: "set group.protocol=classic in the consumers",
  refusingMessage: "Refusing consumers with group.protocol=consumer",
  servingMessage: "Serving consumers with group.protocol=consumer",
};

export const SHARE_PROTOCOL: GroupProtocol = {
  // A broker that stores the groups' state also serves their members.
  apiKey: writeShareGroupState.key,
  versionMin: 0,
  name: "share groups",
  alternative: "use a consumer group",
  refusingMessage: "Refusing share groups",
  servingMessage: "Serving share groups",
};

interface Verdict {
  isLacking: boolean;
  untilMs: number;
  /** Settles when the latest probe has ended or is overdue. */
  settled: Promise<unknown> | undefined;
}

/**
 * Finds out whether every live broker has a group protocol. A group's coordinator can move to any of them, and one
 * without the protocol would leave the members without a coordinator. Nothing is sent before the first heartbeat.
 */
export class ProtocolSupport {
  readonly #peers: Peers;
  readonly #protocol: GroupProtocol;
  readonly #isEnabled: boolean;
  readonly #probes: PeerRequests<number, boolean>;
  readonly #verdicts = new Map<number, Verdict>();
  readonly #condition: Condition;

  constructor(peers: Peers, log: Logger, protocol: GroupProtocol, isEnabled = true) {
    this.#protocol = protocol;
    this.#peers = peers;
    this.#isEnabled = isEnabled;
    this.#condition = new Condition(peers.host, log, { level: "warn" });
    this.#probes = new PeerRequests(peers, {
      name: "group-protocols",
      keyOf: (id) => id,
      exchange: ({ served }, ids) => {
        const isSupported = (served.get(protocol.apiKey)?.last ?? -1) >= protocol.versionMin;
        return Promise.resolve(new Map(ids.map((id) => [id, isSupported])));
      },
    });
  }

  /** Why the protocol can't be used now, or undefined if it can. Only a joining member waits for a first verdict. */
  async problem(isJoining: boolean): Promise<string | undefined> {
    if (!this.#isEnabled) return this.#refuse("group.coordinator.rebalance.protocols lacks consumer", "add it");
    const { metadata, brokerId } = this.#peers;
    const lacking: number[] = [];
    for (const [id, verdict] of metadata.brokers
      .filter((each) => each.id !== brokerId)
      .map((each) => [each.id, this.#verdictOf(each.id)] as const)) {
      if (isJoining || verdict.isLacking) await verdict.settled;
      if (verdict.isLacking) lacking.push(id);
    }
    if (lacking.length > 0)
      return this.#refuse(`these live brokers lack the protocol: ${lacking.join(", ")}`, "upgrade or stop them");
    this.#condition.end(this.#protocol.servingMessage);
    return undefined;
  }

  close(): void {
    this.#probes.close();
    this.#condition.close();
  }

  #verdictOf(id: number): Verdict {
    const { clock, timers } = this.#peers.host;
    const verdict = this.#verdicts.get(id) ?? { isLacking: false, untilMs: -Infinity, settled: undefined };
    this.#verdicts.set(id, verdict);
    if (clock.monotonicMs() < verdict.untilMs) return verdict;
    verdict.untilMs = Infinity;
    verdict.settled = new Promise<void>((resolve) => {
      const overdue = timers.after(PROBE_WAIT_MS, resolve);
      const settle = (isSupported: boolean | undefined): void => {
        verdict.isLacking = isSupported === false;
        verdict.untilMs = clock.monotonicMs() + (isSupported === true ? VERDICT_MS.supported : VERDICT_MS.lacking);
        overdue.cancel();
        resolve();
      };
      void this.#probes.send(id, id).then(settle);
    });
    return verdict;
  }

  #refuse(reason: string, remedy: string): string {
    const { name, alternative, refusingMessage } = this.#protocol;
    const action = `${remedy}, or ${alternative}`;
    this.#condition.holds(() => ({ message: refusingMessage, reason, action }));
    return `Can't use ${name}, because ${reason}; ${action}.`;
  }
}
