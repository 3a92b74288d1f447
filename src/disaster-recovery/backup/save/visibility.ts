import type { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, isInternalTopic } from "../../../kafka/protocol/internal-topics.ts";
import { listOffsets } from "../../../kafka/protocol/messages/list-offsets.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { TOPICS_PER_REQUEST } from "../cluster-reads.ts";
import type { Manifest } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import { orFailure } from "./attempts.ts";
import { PROBE, probeGroups } from "./list-groups.ts";

/**
 * Brokers silently leave out of a list what the user may not describe, but refuse a request that names it. So this asks
 * for a name that only a wildcard matches, and for each name and prefix that an ACL has.
 */
export async function warnOfHidden(transfer: Transfer, { acls }: Manifest): Promise<void> {
  const { client } = transfer.admin;
  const check = async (type: "Topic" | "Group", refusedOf: (names: string[]) => Promise<string[]>): Promise<void> => {
    // Naming an internal topic would create it.
    const ruled = acls.filter(
      ({ resourceType, name }) => resourceType === type && name !== "*" && !isInternalTopic(name),
    );
    const names = [...new Set([PROBE, ...ruled.map(({ name }) => name)])];
    const what = `${type.toLowerCase()}s`;
    for (let at = 0; at < names.length; at += TOPICS_PER_REQUEST) {
      const ask = (): Promise<string[]> => refusedOf(names.slice(at, at + TOPICS_PER_REQUEST));
      const refused = await orFailure(client.retry({ again: () => false }, ask));
      if (refused instanceof Error)
        return transfer.warn(`Failed to check that all ${what} were listed: ${refused.message}.`);
      if (refused.length === 0) continue;
      return transfer.warn(
        `The backup may lack ${what}: its user may not describe ` +
          `${refused.includes(PROBE) ? "all of them" : someOf(refused)}. Back up as a super user.`,
      );
    }
  };
  await check("Group", async (names) => {
    const codes = await probeGroups(client, "any", names);
    const refused = names.filter((_, index) => codes[index] === ErrorCode.GROUP_AUTHORIZATION_FAILED);
    return (await hidesOffsetsTopic(client)) ? [...refused, GROUP_METADATA_TOPIC] : refused;
  });
  if (transfer.options.topics === undefined)
    await check("Topic", async (names) =>
      (await client.metadata(names)).topics.flatMap(({ name, errorCode }) =>
        errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? (name ?? []) : [],
      ),
    );
}

/** Then a run cannot tell whether all its partitions have a coordinator. Unlike Metadata, this never creates it. */
async function hidesOffsetsTopic(client: KafkaClient): Promise<boolean> {
  if (client.partitionsOf(GROUP_METADATA_TOPIC).length > 0) return false;
  const topics = [{ name: GROUP_METADATA_TOPIC, partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const { response } = await client.send("any", listOffsets, () => ({ replicaId: -1, isolationLevel: 0, topics }));
  return response.topics[0]?.partitions[0]?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED;
}
