import { QUORUM_REQUEST, quorumOf } from "../../../src/admin/health/quorum.ts";
import type { KafkaClient } from "../../../src/kafka/client/kafka-client.ts";
import { describeQuorum } from "../../../src/kafka/protocol/messages/kraft-admin.ts";

/** The active controller. In its metadata, KRaft names a random broker instead. */
export async function kraftLeader(client: KafkaClient): Promise<number | undefined> {
  const { response } = await client.send("any", describeQuorum, () => QUORUM_REQUEST);
  return quorumOf(response)?.leaderId;
}
