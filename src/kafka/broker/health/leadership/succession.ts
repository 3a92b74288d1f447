import type { Host } from "../../../../host/host.ts";
import type { DiskState } from "../../../znodes/health.ts";
import { removeRegistration } from "../../lifecycle/registration.ts";
import type { LeaderNews } from "../../metadata/metadata-cache.ts";
import type { PeerContact } from "./leadership-core.ts";
import { PeerLeaders, type PeerLeadersOptions } from "./peer-leaders.ts";
import { StoredLeaders, type StoredLeadersOptions } from "./stored-leaders.ts";

export interface SuccessionOptions extends Omit<PeerLeadersOptions & StoredLeadersOptions, "learn"> {
  readonly host: Pick<Host, "clock">;
  /** replica.fetch.wait.max.ms */
  readonly fetchWaitMs: number;
  /** According to ZooKeeper; -1 if there is none. */
  controllerId(): number;
  closeConnections(): void;
}

/**
 * Finds this broker's successors when the controller cannot name them, and sends its clients there. It reads them from
 * ZooKeeper, or asks the other brokers. It also releases the clients whose writes cannot finish here, and gives up the
 * registration. Its callers decide when.
 */
export class Succession {
  readonly #options: SuccessionOptions;
  #stored: StoredLeaders | undefined;
  #peers: PeerLeaders | undefined;
  /** The number of partitions that this broker no longer leads, and whose writes were stuck at the last tick. */
  #abandoned = 0;

  constructor(options: SuccessionOptions) {
    this.#options = options;
  }

  /** Whether another broker has left this one out of the cluster, since the last `stopAskingPeers`. */
  get isDropped(): boolean {
    return this.#peers?.isDropped === true;
  }

  /** For as long as the controller may be unable to tell this broker who leads. */
  followZooKeeper(isNeeded: boolean): void {
    if (isNeeded) {
      this.#stored ??= new StoredLeaders({
        ...this.#options,
        learn: (news) => this.#stepDown(news, this.#options.controllerId()),
      });
      this.#stored.refresh();
    } else {
      this.#stored?.close();
      this.#stored = undefined;
    }
  }

  /** Call at every tick without a ZooKeeper session. Returns what the earlier requests have shown. */
  askPeers(elapsedMs: number): PeerContact {
    this.#peers ??= new PeerLeaders({
      ...this.#options,
      learn: (news, controller) => this.#stepDown(news, controller),
    });
    this.#peers.tick(elapsedMs);
    const { silentMs, isDropped } = this.#peers;
    return { silentMs, isDropped, wasFetchedWithin: (ms) => this.#wasFetchedWithin(ms) };
  }

  stopAskingPeers(): void {
    this.#peers?.close();
    this.#peers = undefined;
  }

  tick(disk: DiskState): void {
    this.#stored?.refresh();
    this.#releaseStuckClients(disk);
  }

  failWaitingWrites(): void {
    for (const partition of this.#options.replicas.partitions)
      if (partition.inSyncCount > 1) partition.failWaitingWrites();
  }

  /** Deletes this session's registration. The broker then registers again, and the controller gives it new roles. */
  registerAgain(): void {
    const { brokerId, zookeeper, tasks, failures } = this.#options;
    tasks.run(() => zookeeper.run(removeRegistration(brokerId, zookeeper.sessionId)).catch(failures.report));
  }

  close(): void {
    this.followZooKeeper(false);
    this.stopAskingPeers();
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

  #wasFetchedWithin(ms: number): boolean {
    const { replicas, fetchWaitMs } = this.#options;
    return replicas.partitions.some((partition) =>
      partition.status()?.followers.some(({ silentMs }) => silentMs < ms + fetchWaitMs),
    );
  }

  #stepDown(news: readonly LeaderNews[], controllerId: number): void {
    const { brokerId, metadata, replicas } = this.#options;
    // A partition that has no other leader is served here for as long as clients come.
    const elsewhere = news.filter(({ leader }) => leader >= 0 && leader !== brokerId);
    metadata.learn(elsewhere, controllerId);
    for (const { topic, partition, leaderEpoch } of elsewhere) replicas.stepDown(topic, partition, leaderEpoch);
  }
}
