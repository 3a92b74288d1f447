import { must } from "../../../../lib/assert.ts";
import type { TaskGroup } from "../../../../lib/async/task-group.ts";
import type { TopicPartition } from "../../../protocol/topic-partition.ts";
import type { ReplicaManager } from "../../../replication/replica-manager.ts";
import { paths } from "../../../znodes/paths.ts";
import { getData, sendAfterSync } from "../../../znodes/requests.ts";
import { decodePartitionState, decodeTopic, isBeingReassigned, type LeaderAndIsr } from "../../../znodes/topic.ts";
import type { ZooKeeperSession } from "../../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../../metadata/metadata-cache.ts";
import type { StepFailures } from "../step-failures.ts";
import { stepDown } from "./step-down.ts";

const READS_AT_ONCE = 1000;

export interface StoredLeadersOptions {
  readonly brokerId: number;
  readonly replicas: ReplicaManager;
  readonly zookeeper: ZooKeeperSession;
  readonly metadata: MetadataCache;
  readonly tasks: TaskGroup;
  readonly failures: StepFailures;
  /** According to ZooKeeper; -1 if there is none. */
  controllerId(): number;
}

/** Follows the partitions' states in ZooKeeper, for a broker that may not hear from the controller. */
export class StoredLeaders {
  readonly #options: StoredLeadersOptions;
  /** Both by the path of the state. */
  readonly #known = new Map<string, TopicPartition>();
  readonly #unread = new Set<string>();
  readonly #unlisten: () => void;
  #topicsVersion = -1;
  #isReading = false;
  #isClosed = false;

  constructor(options: StoredLeadersOptions) {
    this.#options = options;
    this.#unlisten = options.zookeeper.listen({
      watch: ({ path }) => {
        if (this.#known.has(path)) this.#unread.add(path);
        this.refresh();
      },
      sessionExpired: () => undefined,
      sessionStarted: () => (this.#topicsVersion = -1),
    });
  }

  refresh(): void {
    const { metadata, tasks, failures } = this.#options;
    if (this.#topicsVersion !== metadata.topicsVersion) {
      this.#topicsVersion = metadata.topicsVersion;
      for (const each of metadata.topics.flatMap((topic) => metadata.partitions(topic))) {
        const path = paths.partitionState(each.topic, each.partition);
        this.#known.set(path, each);
        this.#unread.add(path);
      }
    }
    if (this.#isReading || this.#unread.size === 0) return;
    this.#isReading = true;
    tasks.run(async () => {
      while (this.#unread.size > 0 && !this.#isClosed) await this.#readSome().catch(failures.report);
      this.#isReading = false;
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#unlisten();
  }

  async #readSome(): Promise<void> {
    const { zookeeper, metadata } = this.#options;
    const { topicsVersion } = metadata;
    const batch: string[] = [];
    for (const path of this.#unread) if (batch.push(path) === READS_AT_ONCE) break;
    for (const path of batch) this.#unread.delete(path);
    const replies = await zookeeper.run(sendAfterSync(batch.map((path) => getData(path, true))));
    // A name may now be another topic's. The next refresh reads everything again.
    if (this.#isClosed || metadata.topicsVersion !== topicsVersion) return;
    const states = batch.flatMap((path, index) => {
      const { data, stat } = must(replies[index], "reply");
      const { topic, partition } = must(this.#known.get(path), "partition");
      return stat === undefined ? [] : [{ topic, partition, ...decodePartitionState(path, data, stat.version) }];
    });
    stepDown(this.#options, states, this.#options.controllerId());
    await this.#takeOver(states.filter((state) => this.#options.replicas.isElected(state)));
  }

  /** The former leader has stepped down on reading the same state, so nobody else serves these partitions. */
  async #takeOver(elected: readonly (TopicPartition & LeaderAndIsr)[]): Promise<void> {
    const { zookeeper, metadata, replicas } = this.#options;
    if (elected.length === 0) return;
    const { topicsVersion } = metadata;
    const names = [...new Set(elected.map(({ topic }) => topic))];
    const replies = await zookeeper.run(sendAfterSync(names.map((name) => getData(paths.topic(name)))));
    if (this.#isClosed || metadata.topicsVersion !== topicsVersion) return;
    const topics = new Map(
      names.map((name, index) => {
        const { data, stat } = must(replies[index], "reply");
        return [name, stat === undefined ? undefined : decodeTopic(name, data)];
      }),
    );
    const leaderships = elected.flatMap((state) => {
      const assignment = topics.get(state.topic)?.partitions.get(state.partition);
      // During a reassignment, only the controller knows which replicas belong to this epoch.
      if (assignment === undefined || isBeingReassigned(assignment)) return [];
      return state.isr.every((id) => assignment.replicas.includes(id))
        ? [{ ...state, replicas: assignment.replicas }]
        : [];
    });
    metadata.learn(leaderships, -1);
    // It may wait for a stalled disk, which must not keep this broker from reading on.
    this.#options.tasks.run(() => replicas.takeOver(leaderships));
  }
}
