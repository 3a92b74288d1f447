import { ClusterAdmin, outcomeText, type NewTopic } from "../../../kafka/client/admin/cluster-admin.ts";
import { partitionOffsets } from "../../../kafka/client/partition-offsets.ts";
import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { createTopics as createTopicsApi } from "../../../kafka/protocol/messages/create-topics.ts";
import { viewsOf } from "./health.ts";
import { Refusal, type Session } from "./session.ts";

/** Resolves when every available broker knows the topics' leaders. */
export async function createTopics(
  session: Session,
  topics: readonly NewTopic[],
  { mayExist }: { readonly mayExist: boolean },
): Promise<void> {
  if (topics.length === 0) return;
  const admin = new ClusterAdmin(session.client);
  session.waitingFor = "the controller has not created the topic";
  await Promise.all(
    topics.map(async (topic) => {
      const outcome = await admin.createTopic(topic);
      if (outcome.code === ErrorCode.NONE || (mayExist && outcome.code === ErrorCode.TOPIC_ALREADY_EXISTS)) return;
      throw new Refusal(errorName(outcome.code), `topic ${topic.name} cannot be created: ${outcomeText(outcome)}`);
    }),
  );
  await untilTopicsKnown(session, topics);
}

export async function untilTopicsKnown(session: Session, topics: readonly NewTopic[]): Promise<void> {
  if (topics.length === 0) return;
  const names = topics.map(({ name }) => name);
  await session.until(async () => {
    const unready = (await viewsOf(session, names))
      .flatMap((view) => view.topics)
      .find(({ partitions }) => partitions.length === 0 || partitions.some(({ leaderId }) => leaderId < 0));
    return unready && `topic ${unready.name} has no leaders yet`;
  });
}

/** Whether the topic has ever had a record. One that has no leaders yet has not. */
export async function wasWritten({ client }: Session, topic: string): Promise<boolean> {
  const partitions = (await client.metadata([topic])).topics[0]?.partitions ?? [];
  const ends = await partitionOffsets(
    client,
    partitions.map(({ partitionIndex }) => ({ topic, partition: partitionIndex, at: "latest" })),
  );
  return ends.some(({ code, offset }) => code !== ErrorCode.NONE || offset > 0);
}

/** Deletes the `selected` topics, but never Kafka's own, and waits until their names and `alsoFree` can be used again. */
export async function deleteTopics(
  session: Session,
  selected: (topic: string) => boolean,
  alsoFree: readonly string[],
): Promise<void> {
  const { client } = session;
  const names = new Set(alsoFree);
  await session.until(async () => {
    const present = (await client.metadata(null)).topics.flatMap(({ name, isInternal }) =>
      name === null || isInternal || !selected(name) ? [] : [name],
    );
    if (present.length > 0) {
      for (const [name, { code, message }] of await new ClusterAdmin(client).deleteTopics(present)) {
        names.add(name);
        if (code === ErrorCode.TOPIC_DELETION_DISABLED)
          throw new Refusal(errorName(code), "reset() cannot delete topics, because delete.topic.enable is false");
        if (code === ErrorCode.POLICY_VIOLATION)
          throw new Refusal(
            errorName(code),
            `reset() cannot delete topic ${name}: ${message ?? "a policy forbids it"}`,
          );
      }
    }
    if (names.size === 0) return undefined;
    // A topic leaves the metadata before its logs and znodes are gone; only the controller knows when they are.
    const topics = [...names].map((name) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }));
    const { response } = await client.send("controller", createTopicsApi, () => ({
      topics,
      timeoutMs: 0,
      validateOnly: true,
    }));
    const taken = response.topics.find(
      ({ errorCode }) => errorCode === ErrorCode.TOPIC_ALREADY_EXISTS || errorCode === ErrorCode.NOT_CONTROLLER,
    );
    return taken && `topic ${taken.name} is not deleted yet, or a client keeps creating it`;
  });
}
