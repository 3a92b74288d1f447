import { isDeepStrictEqual } from "node:util";
import type { Admin } from "../../src/admin/admin.ts";
import { partitionName } from "../../src/admin/partitions.ts";
import { readSettings } from "../../src/disaster-recovery/backup/cluster-reads.ts";
import { committedOffsets } from "../../src/disaster-recovery/restore/survey/group-requests.ts";
import { CLUSTER_DEFAULTS } from "../../src/disaster-recovery/restore/survey/defaults.ts";
import { isFollowed } from "../../src/kafka/log/append/followed.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { toError } from "../../src/lib/error.ts";
import { orUndefined } from "../kafka/client.ts";
import { COPIERS_GROUP } from "../kafka/transaction-workload.ts";
import { Violation } from "../zookeeper/violation.ts";
import { appendOnce } from "./applications.ts";
import type { StandbyDraw } from "./draw.ts";
import { Operator } from "./operator.ts";
import type { Site } from "./sites.ts";
import { NEIGHBOUR, readLog } from "./view.ts";

/** Both clusters have a topic of this name, and the copiers' group has an offset in each. */
const OWN: TopicPartition = { topic: NEIGHBOUR, partition: 0 };
/** Another move follows this topic, and never takes over. */
const MOVING: TopicPartition = { topic: `${NEIGHBOUR}-moving`, partition: 0 };

const PAUSE_MS = 500;
const WAIT_MS_MAX = 120_000;

/** The other teams of a move, in the source and in a standby that is in use. */
export class Neighbours {
  readonly #source: Site;
  readonly #standby: Site;
  readonly #operator: Operator;
  /** The values that the standby's own topic has acknowledged, by offset. */
  readonly #acknowledged = new Map<number, string>();
  #state: unknown;
  #writing: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(source: Site, standby: Site, draw: StandbyDraw) {
    this.#source = source;
    this.#standby = standby;
    this.#operator = new Operator(source, standby, { ...draw, topics: [MOVING.topic] }, "other-operator");
  }

  async start(): Promise<void> {
    const { world } = this.#standby;
    const [atSource, atStandby] = [this.#source.newAdmin(), this.#standby.newAdmin()];
    await world.settle(setUp(atSource, [OWN, MOVING], 1));
    await world.settle(setUp(atStandby, [OWN], 2));
    await world.run({ forMs: PAUSE_MS });
    this.#state = await world.settle(stateOf(atStandby));
    this.#operator.boot();
    this.#writing = this.#write(atSource, atStandby).catch((error: unknown) =>
      atStandby.client.host.fail(toError(error)),
    );
  }

  /** After the take-over. */
  async check({ mayLoseRecords, isSourceUp }: Record<"mayLoseRecords" | "isSourceUp", boolean>): Promise<void> {
    const { world, replicas } = this.#standby;
    this.#isStopped = true;
    await world.settle(this.#writing, WAIT_MS_MAX);
    this.#operator.node.kill();
    const admin = this.#standby.newAdmin();
    const state = await world.settle(stateOf(admin));
    if (!isDeepStrictEqual(state, this.#state))
      throw new Violation("a move changes nothing else", `${JSON.stringify(this.#state)} is ${JSON.stringify(state)}`);
    const { records } = await world.settle(readLog(admin, OWN));
    const values = new Map(records.map(({ offset, value }) => [offset, String(value)]));
    const lost = [...this.#acknowledged].filter(([offset, value]) => values.get(offset) !== value && !mayLoseRecords);
    const foreign = [...values].filter(([, value]) => !value.startsWith("standby"));
    if (lost.length + foreign.length > 0)
      throw new Violation("a move leaves other topics alone", JSON.stringify({ lost, foreign }));
    if (replicas.some(({ topic, log }) => topic === MOVING.topic && !isFollowed(log.config)))
      throw new Violation("a take-over opens only its own topics", MOVING.topic);
    const open: [Admin, TopicPartition][] = [[admin, OWN]];
    if (isSourceUp) open.push([this.#source.newAdmin(), OWN], [this.#source.newAdmin(), MOVING]);
    for (const [at, partition] of open)
      if ((await world.settle(append(at, partition, "last"))) === undefined)
        throw new Violation("a move closes only its own topics", partitionName(partition));
  }

  async #write(atSource: Admin, atStandby: Admin): Promise<void> {
    for (let count = 0; !this.#isStopped; count++) {
      const value = `standby ${count}`;
      const [offset] = await Promise.all([
        append(atStandby, OWN, value),
        append(atSource, count % 2 === 0 ? OWN : MOVING, "source"),
      ]);
      if (offset !== undefined) this.#acknowledged.set(offset, value);
      await atStandby.client.pause(PAUSE_MS);
    }
  }
}

function append(admin: Admin, at: TopicPartition, value: string): Promise<number | undefined> {
  const record = { key: null, value: Buffer.from(value), timestamp: admin.client.host.clock.wallMs() };
  return orUndefined(appendOnce(admin, at, record));
}

/** `variant` gives each cluster another default, and another offset. */
async function setUp(
  { client, cluster, groups }: Admin,
  topics: readonly TopicPartition[],
  variant: number,
): Promise<void> {
  const configs = new Map([["min.insync.replicas", "2"]]);
  for (const { topic: name } of topics)
    await cluster.createTopic({ name, partitions: 1, replicationFactor: 3, configs });
  await cluster.alterConfigs(CLUSTER_DEFAULTS, [
    { kind: "set", name: "log.retention.ms", value: `${variant}00000000` },
  ]);
  await client.retry({ again: ([code]) => code !== ErrorCode.NONE }, () =>
    groups.resetOffsets(COPIERS_GROUP, [{ ...OWN, offset: variant, metadata: "" }]),
  );
}

/** The configs include the cluster's defaults. */
async function stateOf(admin: Admin): Promise<unknown> {
  const offsets = await committedOffsets(admin, { group: COPIERS_GROUP });
  return {
    configs: (await readSettings(admin, [OWN.topic])).get(OWN.topic)?.effective,
    offsets: offsets.filter(({ topic }) => topic === OWN.topic).map(({ offset }) => Number(offset)),
  };
}
