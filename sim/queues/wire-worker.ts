import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode, errorName } from "../../src/kafka/protocol/error-codes.ts";
import { isCoordinatorMoving } from "../../src/kafka/client/kafka-client.ts";
import { AcquireMode } from "../../src/kafka/protocol/messages/share-fetch.ts";
import { assertNever } from "../../src/lib/assert.ts";
import { orUndefined, type ClusterClient } from "../kafka/client.ts";
import { keyOf, type OwnedPartition } from "../kafka/consumer-protocol-member.ts";
import { Violation } from "../zookeeper/violation.ts";
import { HEARTBEAT_MS } from "./draw.ts";
import { QUEUE_TOPICS } from "./producers.ts";
import { acknowledgementsOf, WireSession, type Acknowledgement, type Delivery } from "./session.ts";
import { verdictOf, type WorkerContext } from "./worker.ts";

const INCIDENTS = ["stall", "renew", "renew", "forget", "disconnect", "close", "die"] as const;
const FENCED: readonly number[] = [ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH];

/** One process of a worker that speaks the protocol itself, so that it can do what a client library would prevent. */
export class WireWorker {
  readonly #context: WorkerContext;
  readonly #client: ClusterClient;
  /** They are often outdated, so that replaced leaders get requests. */
  #leaders: readonly (OwnedPartition & { readonly leaderId: number })[] = [];
  /** By `keyOf`. */
  #assigned: readonly string[] = [];
  #coordinator: number | undefined;
  #epoch = 0;
  #isDead = false;

  constructor(context: WorkerContext) {
    this.#context = context;
    this.#client = context.harness.client(context.node);
  }

  get #isRunning(): boolean {
    return !this.#isDead && !this.#context.isStopped();
  }

  /** Resolves when it has died or was stopped. */
  async run(): Promise<void> {
    await Promise.all([this.#stayInGroup(), ...this.#context.harness.cluster.brokerIds.map((id) => this.#work(id))]);
  }

  async #stayInGroup(): Promise<void> {
    const client = this.#client;
    while (this.#isRunning) {
      await this.#heartbeat();
      if (this.#leaders.length === 0 || client.draws.chance(1, 2)) await this.#findLeaders();
      await client.pause(HEARTBEAT_MS);
    }
    await client.close();
  }

  async #heartbeat(): Promise<void> {
    const client = this.#client;
    const { group, name } = this.#context;
    const isRetry = this.#coordinator === undefined;
    const coordinator = this.#coordinator ?? (await this.#findCoordinator());
    // Like Java's consumer, it repeats its subscription only when it joins and after a failure.
    const subscribedTopicNames = isRetry || this.#epoch === 0 ? QUEUE_TOPICS : null;
    const request = { groupId: group.id, memberId: name, memberEpoch: this.#epoch, subscribedTopicNames };
    const response = await orUndefined(client.send(coordinator, apis.shareGroupHeartbeat, 1, request));
    this.#coordinator = undefined;
    if (response === undefined || isCoordinatorMoving(response.errorCode)) return;
    this.#coordinator = coordinator;
    const { errorCode, errorMessage, memberEpoch, assignment } = response;
    if (FENCED.includes(errorCode)) {
      this.#epoch = 0;
      this.#assigned = [];
      return;
    }
    if (errorCode !== ErrorCode.NONE)
      throw new Violation("a heartbeat has no fatal error", `${name} got ${errorName(errorCode)}: ${errorMessage}`);
    this.#epoch = memberEpoch;
    if (assignment === null) return;
    this.#assigned = assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
      partitions.map((partition) => keyOf({ topicId, partition })),
    );
  }

  async #findCoordinator(): Promise<number> {
    const request = { key: this.#context.group.id, coordinatorKeys: [] };
    const found = await orUndefined(this.#client.send(this.#client.anyBroker(), apis.findCoordinator, 3, request));
    return found?.nodeId ?? -1;
  }

  async #findLeaders(): Promise<void> {
    const request = {
      topics: QUEUE_TOPICS.map((name) => ({ name })),
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    const response = await orUndefined(this.#client.send(this.#client.anyBroker(), apis.metadata, 12, request, 500));
    if (response === undefined) return;
    this.#leaders = response.topics.flatMap(({ topicId, partitions }) =>
      partitions.map(({ partitionIndex: partition, leaderId }) => ({ topicId, partition, leaderId })),
    );
  }

  async #work(broker: number): Promise<void> {
    const { harness, node, group, name, hasIncident } = this.#context;
    const client = harness.client(node);
    const { draws } = client;
    const session = new WireSession(client, broker, group.id, name);
    // Brokers do not check the assignment. A worker that ignores it competes with the others for every partition.
    const isGreedy = draws.chance(1, 2);
    let unsent: Acknowledgement[] = [];
    while (this.#isRunning) {
      const led = this.#leaders.filter(({ leaderId }) => leaderId === broker);
      const partitions =
        isGreedy && this.#context.isDisturbed() ? led : led.filter((one) => this.#assigned.includes(keyOf(one)));
      const limits = {
        maxWaitMs: draws.pick([0, 300, 700]),
        maxBytes: draws.pick([1, 500, 1_000_000, 1_000_000]),
        maxRecords: draws.pick([1, 7, 40, 500]),
        shareAcquireMode: draws.pick(Object.values(AcquireMode)),
      };
      const isIdle = partitions.length + unsent.length === 0;
      let held = isIdle ? [] : await session.fetch(partitions, limits, unsent);
      await client.pause(draws.below(held.length === 0 ? 300 : 60));
      if (held.length > 0 && hasIncident()) held = await this.#suffer(client, session, held);
      if (this.#isDead) break;
      // The acknowledgements go in a request of their own, with the next fetch, or some in each.
      const all = acknowledgementsOf(held, (value) => verdictOf(value, draws));
      const halvesLater = draws.below(3);
      unsent = all.filter(() => draws.chance(halvesLater, 2));
      if (unsent.length < all.length) await session.acknowledge(all.filter((one) => !unsent.includes(one)));
    }
    await client.close();
  }

  /** Returns the records that the worker then tries to acknowledge. */
  async #suffer(client: ClusterClient, session: WireSession, held: Delivery[]): Promise<Delivery[]> {
    const { draws } = client;
    const { lockMs } = this.#context.group;
    const records = held.filter(({ value }) => value !== undefined);
    const incident = draws.pick(INCIDENTS);
    this.#context.count(incident);
    switch (incident) {
      case "stall":
        await client.pause(lockMs + draws.below(600) - 100);
        return held;
      case "renew":
        await client.pause(0.7 * lockMs);
        await session.acknowledge(acknowledgementsOf(records, () => "renew"));
        await client.pause(0.7 * lockMs);
        return records;
      case "forget":
        return held.slice(1);
      case "disconnect":
        client.host.timers.after(draws.below(draws.pick([3, 300])), () => void client.close());
        return held;
      case "close":
        await session.acknowledge(
          acknowledgementsOf(held.slice(1), () => "accept"),
          { closes: true },
        );
        return [];
      case "die":
        this.#isDead = true;
        return [];
      default:
        return assertNever(incident);
    }
  }
}
