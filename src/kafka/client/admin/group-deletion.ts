import { errorCode } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { deleteGroups } from "../../protocol/messages/delete-groups.ts";
import { mapGroups, type ListedGroup } from "./group-admin.ts";
import { isCoordinatorMoving, retryCause, type KafkaClient } from "../kafka-client.ts";

const GROUPS_PER_STEP = 1000;

const isRetried = (code: number): boolean => isCoordinatorMoving(code) || code === ErrorCode.NETWORK_EXCEPTION;

/**
 * Deletes any number of groups, in steps that each have the client's time for retries. Returns error codes in the order
 * of `groups`. After a step has run out of time, the rest have OPERATION_NOT_ATTEMPTED.
 */
export async function deleteInSteps(client: KafkaClient, groups: readonly ListedGroup[]): Promise<number[]> {
  const codes = new Map<string, number>();
  const codeOf = (id: string): number => codes.get(id) ?? ErrorCode.OPERATION_NOT_ATTEMPTED;
  for (let from = 0; from < groups.length; from += GROUPS_PER_STEP) {
    const step = groups.slice(from, from + GROUPS_PER_STEP);
    for (const { groupId, coordinator } of step) client.setCoordinator(groupId, coordinator);
    let left = step.map(({ groupId }) => groupId);
    await client.retry(
      { again: () => retryCause("failed to delete groups", left.map(codeOf), isRetried) },
      async () => {
        await deleteOnce(client, left, codes);
        for (const id of left) if (codeOf(id) !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) client.forgetCoordinator(id);
        left = left.filter((id) => isRetried(codeOf(id)));
      },
    );
    if (left.length > 0) break;
  }
  // A listed group that is gone has expired, or was deleted by an attempt whose response was lost.
  return groups
    .map(({ groupId }) => codeOf(groupId))
    .map((code) => (code === ErrorCode.GROUP_ID_NOT_FOUND ? ErrorCode.NONE : code));
}

/** Sends one request to each coordinator, and records each group's error code. */
async function deleteOnce(client: KafkaClient, groupIds: readonly string[], codes: Map<string, number>): Promise<void> {
  const fail = (ids: readonly string[], error: unknown): undefined => {
    if (!client.isRetriable(error)) throw error;
    const hasNone = errorCode(error) === "COORDINATOR_NOT_AVAILABLE";
    for (const id of ids) codes.set(id, hasNone ? ErrorCode.COORDINATOR_NOT_AVAILABLE : ErrorCode.NETWORK_EXCEPTION);
  };
  const coordinators = await mapGroups(groupIds, (id) =>
    client.coordinatorOf(id).catch((error: unknown) => fail([id], error)),
  );
  await Promise.all(
    [...new Set(coordinators)].map(async (broker) => {
      if (broker === undefined) return;
      const groupsNames = groupIds.filter((_, index) => coordinators[index] === broker);
      const reply = await client
        .send(broker, deleteGroups, () => ({ groupsNames }))
        .catch((error: unknown) => fail(groupsNames, error));
      for (const result of reply?.response.results ?? []) codes.set(result.groupId, result.errorCode);
    }),
  );
}
