import type { Timer } from "../../../host/clock.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { within } from "../../../host/wait.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { FollowerStatus } from "../../replication/leader-status.ts";
import type { Partition } from "../../replication/partition.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import {
  answerMove,
  createMoves,
  readMoveRequest,
  removeMoves,
  type MoveAnswer,
  type MoveRequest,
} from "../../znodes/moves.ts";
import { hasPartition, isEmpty, partitionSetOf, type PartitionSet } from "../../znodes/partition-set.ts";
import { paths } from "../../znodes/paths.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { CATCH_UP_MS } from "./leader-policy.ts";
import type { LeaderAcks } from "./leadership/leader-acks.ts";
import { stepDownIfReplaced } from "./leadership/step-down.ts";
import { StepFailures } from "./step-failures.ts";

/** By then, the controller has written the new leaders, or has given up. */
const HOLD_MS = 10_000;

export interface PlannedMovesOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  readonly acks: Pick<LeaderAcks, "hold">;
  readonly replicas: ReplicaManager;
  readonly metadata: MetadataCache;
}

/** The leader's side of a planned move: holds the partitions, and waits for their followers. See docs/internals/failover.md. */
export class PlannedMoves {
  readonly #options: PlannedMovesOptions;
  readonly #failures: StepFailures;
  readonly #unlisten: () => void;
  readonly #timers = new Set<Timer>();
  /** The znode of the present registration. */
  #path: string | undefined;
  /** The one wait of a stopping broker, which covers all later requests. */
  #stopping: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: PlannedMovesOptions) {
    this.#options = options;
    this.#failures = new StepFailures(options.host, options.log);
    this.#unlisten = options.zookeeper.listen({
      watch: ({ path }) => {
        if (path === this.#path) this.#run(() => this.#serve(path));
      },
      // The broker registers again in a new session.
      sessionExpired: () => undefined,
      sessionStarted: () => undefined,
    });
  }

  /** Call after every registration. */
  join(_sessionId: bigint, epoch: number): void {
    if (this.#isClosed) return;
    const path = paths.moves(this.#options.brokerId, epoch);
    if (path !== this.#path) this.#leave();
    this.#path = path;
    this.#run(async () => {
      await this.#options.zookeeper.run(createMoves(path));
      await this.#serve(path);
    });
  }

  /** Call before asking for a controlled shutdown, because Apache's controller announces no move. */
  prepareToStop(): Promise<void> {
    this.#options.acks.hold("all");
    return (this.#stopping ??= this.#catchUp("all"));
  }

  /** The holds stay, so the writes that wait fail when their partitions stop. */
  close(): void {
    this.#isClosed = true;
    this.#unlisten();
    this.#leave();
    for (const timer of this.#timers) timer.cancel();
    this.#failures.close();
  }

  #leave(): void {
    const path = this.#path;
    if (path !== undefined) this.#run(() => this.#options.zookeeper.run(removeMoves(path)));
    this.#path = undefined;
  }

  #run(task: () => Promise<void>): void {
    this.#options.tasks.run(() => task().catch(this.#failures.report));
  }

  async #serve(path: string): Promise<void> {
    const { zookeeper } = this.#options;
    const asked = await zookeeper.run(readMoveRequest(path));
    if (asked === undefined) return;
    await zookeeper.run(answerMove(path, await this.#prepare(asked.request), asked.version));
  }

  async #prepare({ partitions, isPreferred }: MoveRequest): Promise<MoveAnswer> {
    const release = this.#holdForMove(partitions);
    await (this.#stopping ?? this.#catchUp(partitions));
    const led = this.#led(partitions);
    const keeps = partitionSetOf(isPreferred ? led.filter(isPreferredBehind) : []);
    if (!isEmpty(keeps)) {
      this.#holdForMove(partitionSetOf(led.filter((partition) => !hasPartition(keeps, partition))));
      release();
    }
    return { kind: "answer", keeps, behind: followersBehind(led) };
  }

  #holdForMove(partitions: PartitionSet): () => void {
    const { acks, host, zookeeper } = this.#options;
    const release = acks.hold(partitions);
    if (this.#isClosed) return release;
    const timer = host.timers.after(HOLD_MS, () => {
      this.#timers.delete(timer);
      // The controller's news may be late. Without ZooKeeper, this broker may be the last survivor.
      const check = () => stepDownIfReplaced(this.#options, this.#led(partitions));
      this.#run(() => zookeeper.unlessStalled(check).finally(release));
    });
    this.#timers.add(timer);
    return release;
  }

  /** Resolves when every acknowledged record is committed, or after CATCH_UP_MS. The partitions must be held. */
  async #catchUp(partitions: PartitionSet): Promise<void> {
    const { host, log } = this.#options;
    const uncommitted = this.#led(partitions).filter((each) => each.earlyAckEnd > each.log.highWatermark);
    if (uncommitted.length === 0) return;
    const cancels: (() => void)[] = [];
    const commits = uncommitted.map(
      (partition) => new Promise((resolve) => cancels.push(partition.acknowledge(partition.earlyAckEnd, resolve))),
    );
    await within(host.timers, CATCH_UP_MS, Promise.all(commits));
    for (const cancel of cancels) cancel();
    const followers = followersBehind(uncommitted);
    if (followers.length === 0) return;
    log.warn("Followers lack acks=1 records of partitions whose leader is to move", {
      followers,
      action: "Check their disks and network. They take over only if no other replica can, which loses those records",
    });
  }

  #led(partitions: PartitionSet): Partition[] {
    const { replicas } = this.#options;
    const found =
      partitions === "all"
        ? replicas.partitions
        : [...partitions].flatMap(([topic, indexes]) => [...indexes].map((index) => replicas.find(topic, index)));
    return found.filter((each) => typeof each !== "number").filter(({ isLeader }) => isLeader);
  }
}

/** Whether the follower lacks a record that was acknowledged, and is not committed. */
function isBehind({ earlyAckEnd, log }: Partition, follower: FollowerStatus): boolean {
  return earlyAckEnd > log.highWatermark && follower.endOffset < earlyAckEnd;
}

function isPreferredBehind(partition: Partition): boolean {
  const preferred = partition.status()?.followers[0];
  return preferred !== undefined && isBehind(partition, preferred);
}

function followersBehind(partitions: readonly Partition[]): number[] {
  const behind = new Set<number>();
  for (const partition of partitions) {
    for (const follower of partition.status()?.followers ?? [])
      if (partition.waitsFor(follower.id) && isBehind(partition, follower)) behind.add(follower.id);
  }
  return [...behind];
}
