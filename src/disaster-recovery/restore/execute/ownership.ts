import { Sleeper } from "../../../host/wait.ts";
import type { AdminOutcome, ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { encodeClosed } from "../../../kafka/marks/closed.ts";
import { reservationOf } from "../../../kafka/marks/replacement.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicCondition } from "../../../kafka/protocol/extensions.ts";
import { deleteTopics } from "../../../kafka/protocol/messages/delete-topics.ts";
import { must } from "../../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { closingMarker } from "../../backup/closing-marker.ts";
import { SHORT_TIMEOUT_MS } from "../../backup/transfer.ts";
import { sendAppends, type Writing } from "../../writer/copy-requests.ts";
import type { ReplaceAction } from "../plan/actions.ts";
import type { Replacement } from "../plan/replacement.ts";
import { HEARTBEAT_MS } from "../survey/reservations.ts";
import { requireDone, type Execution } from "./execution.ts";
import { createTopic } from "./settings.ts";

/**
 * A run's hold on the reservation of a topic's name. Each request names the ID and the mark that its topic must have, and the
 * marks have the run's ID. So a run that has been taken over changes nothing any more, however late it wakes.
 */
export class Ownership {
  readonly owner: string;
  readonly #execution: Execution;
  readonly #name: string;
  readonly #sleeper: Sleeper;
  #note: Replacement;
  #held: Required<TopicCondition> | undefined;
  #heartbeats: Promise<void> | undefined;

  constructor(execution: Execution, replacement: Replacement) {
    const { random, timers } = execution.transfer.host;
    this.owner = random.bytes(8).toString("hex");
    this.#execution = execution;
    this.#name = reservationOf(replacement.topic);
    this.#sleeper = new Sleeper(timers);
    this.#note = { ...replacement, owner: this.owner };
  }

  get progress(): Replacement["progress"] {
    return this.#note.progress;
  }

  /** Reserves the name, or takes the surveyed reservation over. Throws ERR_RESTORE if another run was faster. */
  async take({ reservation, replicas }: Pick<ReplaceAction, "reservation" | "replicas">): Promise<void> {
    this.#held = reservation ?? (await this.#create(replicas));
    await this.note();
    this.#heartbeats = this.#beat();
  }

  async #create(replicas: number): Promise<Required<TopicCondition>> {
    const { client } = this.#execution.admin;
    const [name, mark] = [this.#name, markOf(this.#note)];
    await createTopic(this.#execution, name, { partitions: 1, replicas, configs: { [STANDBY_CONFIG]: mark } });
    const again = (topic: { errorCode: number } | undefined): boolean => topic?.errorCode !== ErrorCode.NONE;
    const created = await client.retry({ again }, async () => (await client.metadata([name])).topics[0]);
    return { topicId: must(created, "the reservation").topicId, mark };
  }

  /** Stores the changes in the reservation. Throws ERR_RESTORE unless this run still owns it. */
  async note(changes: Partial<Replacement> = {}): Promise<void> {
    const held = must(this.#held, "the reservation");
    this.#note = { ...this.#note, ...changes };
    const mark = markOf(this.#note);
    if (!(await changeMark(this.#execution, this.#name, held, mark))) throw overtakenError(this.#note.topic);
    this.#held = { ...held, mark };
  }

  async release(): Promise<void> {
    await this.stop();
    if (!(await deleteMarked(this.#execution, this.#name, must(this.#held, "the reservation"))))
      throw overtakenError(this.#note.topic);
  }

  /** Leaves the reservation to a later run. */
  async stop(): Promise<void> {
    this.#sleeper.close();
    await this.#heartbeats;
  }

  /** A heartbeat that fails costs nothing but the wait of a second run. */
  async #beat(): Promise<void> {
    const { client, cluster } = this.#execution.admin;
    const at = { topic: this.#name, partition: 0 };
    const append = async (): Promise<void> => {
      const [end] = await cluster.offsets([at], "latest", { retryTimeoutMs: 0 });
      if (end?.code !== ErrorCode.NONE) return;
      const batches = closingMarker(end.offset, Math.floor(client.host.clock.wallMs()));
      const heartbeat = { ...at, mark: must(this.#held, "the reservation").mark, expectedEnd: end.offset, batches };
      await sendAppends(this.#execution, client.partition(at)?.leader ?? -1, [heartbeat]);
    };
    await this.#sleeper.sleep(HEARTBEAT_MS);
    while (!this.#sleeper.isClosed) {
      await append().catch(ignoreOperational);
      await this.#sleeper.sleep(HEARTBEAT_MS);
    }
  }
}

function markOf(note: Replacement): string {
  return encodeClosed({ kind: "reservation", note: JSON.stringify(note) });
}

export function overtakenError(topic: string): OperationalError {
  return new OperationalError(
    "ERR_RESTORE",
    `another restore or a client has changed topic ${topic} since this run made its plan. Run the command again`,
  );
}

/** Returns false if the topic is gone, or has another ID or mark. An empty `mark` opens it. */
export async function changeMark(
  { admin }: Writing,
  name: string,
  onlyIf: Required<TopicCondition>,
  mark: string,
): Promise<boolean> {
  const change: ConfigChange =
    mark === "" ? { kind: "delete", name: STANDBY_CONFIG } : { kind: "set", name: STANDBY_CONFIG, value: mark };
  // The broker may not know a new topic yet.
  const again = ({ code }: AdminOutcome): boolean => code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  const outcome = await admin.client.retry({ again, retryTimeoutMs: SHORT_TIMEOUT_MS }, () =>
    admin.cluster.alterConfigs({ type: "topic", name }, [change], { onlyIf }),
  );
  if (again(outcome) || outcome.code === ErrorCode.INVALID_UPDATE_VERSION) return false;
  requireDone(`change ${STANDBY_CONFIG} of topic ${name}`, outcome);
  return true;
}

/** Returns false if the topic has another mark. One that is gone already counts as deleted. */
export async function deleteMarked(
  { admin: { client }, timeoutMs }: Writing,
  name: string,
  { topicId, mark }: Required<TopicCondition>,
): Promise<boolean> {
  const request = { topics: [{ name: null, topicId, expectedMark: mark }], timeoutMs };
  const again = (code: number): boolean =>
    code === ErrorCode.NOT_CONTROLLER || code === ErrorCode.THROTTLING_QUOTA_EXCEEDED;
  const code = await client.retry({ again, onAgain: () => client.forgetController() }, async () => {
    const { response } = await client.send("controller", deleteTopics, () => request, { timeoutMs: 2 * timeoutMs });
    return must(response.responses[0], "the deletion's result").errorCode;
  });
  if (code !== ErrorCode.INVALID_UPDATE_VERSION && !DELETED.has(code))
    throw brokerError(`failed to delete topic ${name}`, code);
  return DELETED.has(code);
}

/** After a timeout, the deletion goes on. */
const DELETED: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
]);
