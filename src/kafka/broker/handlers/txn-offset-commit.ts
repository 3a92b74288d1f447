import type { Decoded } from "../../../codec/schema.ts";
import type { StateClient } from "../../../host/state-holders.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { CommitPartition } from "../../coordinators/group/types.ts";
import { onGroup, onTopic, onTransactionalId } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { txnOffsetCommit } from "../../protocol/messages/txn-offset-commit.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { abortableFor } from "../producers/old-clients.ts";
import { needsVerification, type PartitionVerifier } from "../producers/partition-verifier.ts";
import { commitKnownPartitions } from "./offset-commit.ts";

export interface TxnOffsetCommitServices {
  readonly groups: Pick<GroupCoordinator, "commit" | "partitionOf">;
  readonly metadata: MetadataCache;
  readonly verifier: PartitionVerifier;
}

type Request = Decoded<typeof txnOffsetCommit.request>;

/** Earlier clients take COORDINATOR_LOAD_IN_PROGRESS for a fatal error (KAFKA-7296). */
const LOAD_IN_PROGRESS_FROM = 2;
const ABORTABLE_FROM = 4;

/**
 * TxnOffsetCommit, versions 0 to 4. The offsets take effect when the transaction's commit marker arrives. From version
 * 3 on the request may name a group member and its generation, which are then checked (KIP-447).
 * Source: KafkaApis.handleTxnOffsetCommitRequest (2.7.1 and 3.8.0).
 */
export function txnOffsetCommitRoute({ groups, metadata, verifier }: TxnOffsetCommitServices): Route {
  const requires = eachItem(txnOffsetCommit, {
    items: "topics",
    results: "topics",
    actionOf: ({ name }) => onTopic("Read", name),
    whole: ({ transactionalId, groupId }) => [onTransactionalId("Write", transactionalId), onGroup("Read", groupId)],
  });
  return route(txnOffsetCommit, requires, (request, context) =>
    commitKnownPartitions(metadata, context.pace, request.topics, async (partitions) => {
      const { apiVersion } = context;
      const outcome = await commit(request, partitions, context);
      return (typeof outcome === "number" ? partitions.map(() => outcome) : outcome).map((error) =>
        error === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS && apiVersion < LOAD_IN_PROGRESS_FROM
          ? ErrorCode.COORDINATOR_NOT_AVAILABLE
          : abortableFor(apiVersion >= ABORTABLE_FROM, error),
      );
    }),
  );

  async function commit(
    request: Request,
    partitions: readonly CommitPartition[],
    client: StateClient,
  ): Promise<ErrorCode | readonly ErrorCode[]> {
    const { transactionalId, groupId, producerId, producerEpoch } = request;
    if (typeof producerId !== "number" || producerId < 0) return ErrorCode.INVALID_PRODUCER_ID_MAPPING;
    if (producerEpoch < 0) return ErrorCode.INVALID_PRODUCER_EPOCH;
    const producer = { transactionalId, producerId, producerEpoch };
    const home = groups.partitionOf(groupId);
    if (typeof home === "number") return home;
    if (needsVerification(home, producer)) {
      const verdict = (await verifier.verify(producer, [home]))(home);
      // It is the transaction's coordinator that is unavailable, so the client need not look for the group's.
      if (verdict === ErrorCode.COORDINATOR_NOT_AVAILABLE) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS;
      if (verdict !== ErrorCode.NONE) return verdict;
      if (groups.partitionOf(groupId) !== home) return ErrorCode.NOT_COORDINATOR;
    }
    const errors = await groups.commit(
      {
        groupId,
        memberId: request.memberId,
        instanceId: request.groupInstanceId,
        generation: request.generationId,
        retentionMs: undefined,
        partitions,
        producer,
      },
      client,
    );
    // Producers know only the classic protocol's error.
    return errors.map((error) => (error === ErrorCode.STALE_MEMBER_EPOCH ? ErrorCode.ILLEGAL_GENERATION : error));
  }
}
