import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { assertNever } from "../../../lib/assert.ts";
import type { DiskState } from "../../znodes/health.ts";
import { removeRegistration } from "../lifecycle/registration.ts";
import type { LeaderNews } from "../metadata/metadata-cache.ts";
import { PeerLeaders, type PeerLeadersOptions } from "./peer-leaders.ts";
import { StoredLeaders, type StoredLeadersOptions } from "./stored-leaders.ts";
import type { HealthTiming } from "./timing.ts";

export interface ReplacementWatchOptions extends Omit<PeerLeadersOptions & StoredLeadersOptions, "learn"> {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly timing: HealthTiming;
  /** replica.fetch.wait.max.ms */
  readonly fetchWaitMs: number;
  /** According to ZooKeeper; -1 if there is none. */
  controllerId(): number;
  closeConnections(): void;
}

/** Whether this broker is part of the cluster. While it has no working ZooKeeper session, it asks its `peers`. */
type Standing =
  | { readonly kind: "registered" }
  /** It carries on, because ZooKeeper may be down for everyone. */
  | { readonly kind: "unsure"; readonly peers: PeerLeaders }
  /** Another broker no longer lists it, and has named the new leaders. */
  | { readonly kind: "replaced"; readonly peers: PeerLeaders }
  /** It reaches nobody. It may be the last survivor, so it refuses only the writes that need a follower. */
  | { readonly kind: "isolated"; readonly peers: PeerLeaders };

/**
 * Finds out who has replaced this broker as leader when the controller cannot tell it, and sends its clients there. See
 * docs/internals/failover.md.
 */
export class ReplacementWatch {
  readonly #options: ReplacementWatchOptions;
  readonly #outside: Condition;
  #sessionId = 0n;
  #stored: StoredLeaders | undefined;
  #standing: Standing = { kind: "registered" };
  /** The number of partitions that this broker no longer leads, and whose writes were stuck at the last tick. */
  #abandoned = 0;

  constructor(options: ReplacementWatchOptions) {
    this.#options = options;
    this.#outside = new Condition(options.host, options.log);
  }

  /** Whether the broker reaches neither ZooKeeper nor another broker, and no follower fetches from it. */
  get isIsolated(): boolean {
    return this.#standing.kind === "isolated";
  }

  /** Call after every registration. */
  join(sessionId: bigint): void {
    this.#sessionId = sessionId;
    this.#stopAsking();
  }

  /** For as long as the controller may be unable to tell this broker who leads. */
  followZooKeeper(isNeeded: boolean): void {
    if (isNeeded) {
      this.#stored ??= new StoredLeaders({
        ...this.#options,
        learn: (news) => this.#learn(news, this.#options.controllerId()),
      });
      this.#stored.refresh();
    } else {
      this.#stored?.close();
      this.#stored = undefined;
    }
  }

  tick(elapsedMs: number, disk: DiskState): void {
    const { zookeeper } = this.#options;
    this.#stored?.refresh();
    this.#releaseStuckClients(disk);
    const hasSession = zookeeper.client.state === "connected" && zookeeper.sessionId === this.#sessionId;
    if (!hasSession) return this.#ask(elapsedMs);
    // If the registration exists after all, the other broker was out of date.
    const hasLearnedFromPeers = this.#standing.kind !== "registered" && this.#standing.peers.isDropped;
    if (hasLearnedFromPeers) this.#registerAgain();
    this.#stopAsking();
  }

  close(): void {
    this.#outside.close();
    this.followZooKeeper(false);
    this.#stopAsking();
  }

  /** A broker registers again once its registration is gone. The controller then corrects what it learned from its peers. */
  #registerAgain(): void {
    const { brokerId, zookeeper, tasks, failures } = this.#options;
    tasks.run(() => zookeeper.run(removeRegistration(brokerId, this.#sessionId)).catch(failures.report));
  }

  /** Writes that wait for the disk cannot be answered, and they hold up all later requests on their connections. */
  #releaseStuckClients(disk: DiskState): void {
    const { host, replicas } = this.#options;
    const nowMs = host.clock.monotonicMs();
    const partitions = disk === "stalled" ? replicas.partitions : [];
    const abandoned = partitions.filter(({ isLeader, writes }) => !isLeader && writes.isStuck(nowMs)).length;
    if (abandoned > this.#abandoned) this.#options.closeConnections();
    this.#abandoned = abandoned;
  }

  #ask(elapsedMs: number): void {
    const before = this.#standing;
    const peers = before.kind === "registered" ? this.#openPeers() : before.peers;
    peers.tick(elapsedMs);
    const kind = this.#judge(peers);
    this.#standing = { kind, peers };
    switch (kind) {
      case "unsure":
        return this.#outside.end("Broker reaches other brokers again");
      case "replaced":
        return this.#reportOutside("it has lost its ZooKeeper session, and the other brokers have replaced it");
      case "isolated":
        if (before.kind !== "isolated") this.#failReplicatedWrites();
        return this.#reportOutside("it reaches neither ZooKeeper nor any other broker");
      default:
        return assertNever(kind);
    }
  }

  #openPeers(): PeerLeaders {
    return new PeerLeaders({ ...this.#options, learn: (news, controller) => this.#learn(news, controller) });
  }

  #judge(peers: PeerLeaders): Exclude<Standing["kind"], "registered"> {
    const silentMsMax = (2 * this.#options.timing.silentMs) / 3;
    const reachesNobody = peers.silentMs >= silentMsMax;
    // Open connections may work although new ones fail, as when DNS is down or a certificate has expired.
    if (reachesNobody && !this.#wasFetchedWithin(silentMsMax)) return "isolated";
    return peers.isDropped ? "replaced" : "unsure";
  }

  #failReplicatedWrites(): void {
    for (const partition of this.#options.replicas.partitions)
      if (partition.inSyncCount > 1) partition.failWaitingWrites();
  }

  #reportOutside(reason: string): void {
    const action = "Check this server's network, firewall and disk, and whether the other servers run";
    this.#outside.holds(
      () => ({ message: "Broker is cut off from the cluster; sending producers to other brokers", reason, action }),
      reason,
    );
  }

  #wasFetchedWithin(ms: number): boolean {
    const { replicas, fetchWaitMs } = this.#options;
    return replicas.partitions.some((partition) =>
      partition.status()?.followers.some(({ silentMs }) => silentMs < ms + fetchWaitMs),
    );
  }

  #stopAsking(): void {
    if (this.#standing.kind !== "registered") this.#standing.peers.close();
    this.#standing = { kind: "registered" };
    this.#outside.end("Broker is part of the cluster again");
  }

  #learn(news: readonly LeaderNews[], controllerId: number): void {
    const { brokerId, metadata, replicas } = this.#options;
    // A partition that has no other leader is served here for as long as clients come.
    const elsewhere = news.filter(({ leader }) => leader >= 0 && leader !== brokerId);
    metadata.learn(elsewhere, controllerId);
    for (const { topic, partition, leaderEpoch } of elsewhere) replicas.stepDown(topic, partition, leaderEpoch);
  }
}
