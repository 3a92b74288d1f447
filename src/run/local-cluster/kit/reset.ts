import type { NewTopic } from "../../../kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../../kafka/client/admin/group-admin.ts";
import { ShareGroupAdmin } from "../../../kafka/client/admin/share-group-admin.ts";
import { TransactionAdmin } from "../../../kafka/client/admin/transaction-admin.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../../kafka/protocol/internal-topics.ts";
import { initProducerId } from "../../../kafka/protocol/messages/init-producer-id.ts";
import { leaveGroup } from "../../../kafka/protocol/messages/leave-group.ts";
import { shareGroupHeartbeat } from "../../../kafka/protocol/messages/share-groups.ts";
import { untilHealthy, viewsOf } from "./health.ts";
import type { Session } from "./session.ts";
import { createTopics, deleteTopics } from "./topics.ts";

const UNFINISHED = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];
/** The first LeaveGroup version that takes several members. */
const MEMBERS_FROM = 3;
const LEAVE_EPOCH = -1;

/** The highest leader epoch of each topic that has one above 0. */
export async function raisedLeaderEpochs(session: Session): Promise<Map<string, number>> {
  const epochs = new Map<string, number>();
  await session.until(async () => {
    for (const { name, partitions } of (await viewsOf(session, null)).flatMap((view) => view.topics))
      for (const { leaderEpoch } of partitions)
        if (name !== null && leaderEpoch > (epochs.get(name) ?? 0)) epochs.set(name, leaderEpoch);
    return undefined;
  });
  return epochs;
}

/** Empties a healthy cluster that has the topics `present`, and creates `topics`. */
export async function resetData(
  session: Session,
  present: readonly string[],
  topics: readonly NewTopic[],
): Promise<void> {
  // Transactions first: their markers need the partitions, and a commit may still bring offsets.
  if (present.includes(TRANSACTION_STATE_TOPIC)) await abortTransactions(session);
  const names = topics.map(({ name }) => name);
  await Promise.all([
    present.includes(GROUP_METADATA_TOPIC) ? deleteGroups(session) : Promise.resolve(),
    deleteTopics(session, () => true, names),
  ]);
  await createTopics(session, topics, { mayExist: false });
  await untilHealthy(session);
}

/** Takes over each open transaction's id, which aborts the transaction and fences its producer. */
function abortTransactions(session: Session): Promise<void> {
  const { client } = session;
  const admin = new TransactionAdmin(client);
  return session.until(async () => {
    const open = await admin.list({ states: UNFINISHED });
    await Promise.all(
      open
        .filter(({ state }) => state === "Ongoing")
        .map(({ transactionalId, coordinator }) =>
          client.send(coordinator, initProducerId, () => ({ transactionalId, transactionTimeoutMs: 1 })),
        ),
    );
    return open[0] && `the transaction of ${open[0].transactionalId} is still ${open[0].state}`;
  });
}

/** A group must be empty to be deleted, so its members are removed first. */
function deleteGroups(session: Session): Promise<void> {
  const { client } = session;
  const admin = new GroupAdmin(client);
  return session.until(async () => {
    const listed = await admin.list();
    const ids = listed.map(({ groupId }) => groupId);
    const shareIds = listed.filter(({ type }) => type === "share").map(({ groupId }) => groupId);
    await removeShareMembers(session, shareIds);
    await Promise.all(
      (await admin.describe(ids))
        .filter(({ members }) => members.length > 0)
        .map(({ groupId, members }) =>
          client.sendToCoordinator(
            groupId,
            leaveGroup,
            () => ({
              groupId,
              memberId: "",
              members: members.map(({ memberId, groupInstanceId }) => ({ memberId, groupInstanceId, reason: "reset" })),
            }),
            ({ errorCode }) => errorCode,
            { versions: { first: MEMBERS_FROM } },
          ),
        ),
    );
    const codes = await admin.delete(ids);
    const left = ids.find((_, at) => codes[at] !== ErrorCode.NONE && codes[at] !== ErrorCode.GROUP_ID_NOT_FOUND);
    return left === undefined ? undefined : `group ${left} still has members: close its consumers first`;
  });
}

/** Kafka has no request that removes a share group's member, so this leaves in the member's name. */
async function removeShareMembers({ client }: Session, groupIds: readonly string[]): Promise<void> {
  for (const { groupId, members } of await new ShareGroupAdmin(client).describe(groupIds))
    for (const { memberId } of members)
      await client.sendToCoordinator(
        groupId,
        shareGroupHeartbeat,
        () => ({ groupId, memberId, memberEpoch: LEAVE_EPOCH }),
        ({ errorCode }) => errorCode,
      );
}
