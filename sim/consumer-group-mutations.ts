const by = { file: "consumer-group-scenarios", title: "random histories" } as const;
const FOLDER = "kafka/coordinators/group/consumer";

/** The deliberate faults of the consumer protocol, which are part of `MUTATIONS`. */
export const CONSUMER_GROUP_MUTATIONS = [
  {
    name: "a consumer group hands out a partition before it is revoked",
    file: `${FOLDER}/reconcile.ts`,
    find: "if (!ownsAny(report.owned, member.revoking)) {",
    replace: "{",
    by,
  },
  {
    name: "a consumer group responds before its changes are replicated",
    file: `${FOLDER}/storage.ts`,
    find: "group.unsaved.hold(response);",
    replace: "context.effects.push(response.effect);",
    by,
  },
  {
    name: "a consumer group accepts the commit of a removed member",
    file: `${FOLDER}/offset-checks.ts`,
    find: "if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID; if (request.predatesMemberEpochs",
    replace: "if (member === undefined) return ErrorCode.NONE; if (request.predatesMemberEpochs",
    by: "groups",
  },
  {
    name: "a consumer group accepts a commit with an epoch from before a revocation",
    file: `${FOLDER}/offset-checks.ts`,
    find: "epoch < member.epoch && hasHeldSince(member, request)",
    replace: "epoch < member.epoch",
    by: "groups",
  },
  {
    name: "a consumer group takes any heartbeat for the end of a revocation",
    file: `${FOLDER}/reconcile.ts`,
    find: "if (ownsAny(report.owned, member.revoking)) {",
    replace: "if (false) {",
    by: "groups",
  },
  {
    name: "a consumer group forgets its members in a failover",
    file: `${FOLDER}/storage.ts`,
    find: "if (subscription?.incarnation !== group.incarnation) return false;",
    replace: "return false;",
    by: "groups",
  },
  {
    name: "a consumer group keeps a member whose session has timed out",
    file: `${FOLDER}/removal.ts`,
    find: 'fence(scope, member, "its session timed out", { cause: "session-expired", member, timeoutMs });',
    replace: "",
    by: "groups",
  },
] as const;
