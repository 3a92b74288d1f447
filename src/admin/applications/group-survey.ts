import { mapGroups } from "../../kafka/client/admin/group-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { NO_ACTIVITY, type GroupActivity } from "../../kafka/protocol/group-activity/types.ts";
import { decodeActivity } from "../../kafka/protocol/group-activity/wire.ts";
import { describeGroups } from "../../kafka/protocol/messages/describe-groups.ts";
import { errorCode, isOperational } from "../../lib/error.ts";
import type { Admin } from "../admin.ts";

export interface GroupFacts extends GroupActivity {
  readonly group: string;
  /** When the coordinator responded, by this machine's clock. The ages count back from it. */
  readonly surveyedAtMs: number;
  /**
   * `unsupported`: the coordinator is Apache's. `unavailable`: it did not respond, or refused.
   * In both cases there are no events or stalls.
   */
  readonly history: "kept" | "unsupported" | "unavailable";
}

/** DescribeGroups has tagged fields from version 5 on, and version 6 has an error for a group of the consumer protocol. */
const VERSIONS = { first: 5, last: 5 } as const;
const RETRY_MS = 1000;

/** One request for each group, in the order of `groupIds`. It reads no records, and no operational failure rejects it. */
export function surveyGroups(admin: Pick<Admin, "client">, groupIds: readonly string[]): Promise<GroupFacts[]> {
  return mapGroups(groupIds, async (group): Promise<GroupFacts> => {
    const activity = await askCoordinator(admin, group);
    const surveyedAtMs = admin.client.host.clock.wallMs();
    return typeof activity === "string"
      ? { group, surveyedAtMs, history: activity, ...NO_ACTIVITY }
      : { group, surveyedAtMs, history: "kept", ...activity };
  });
}

async function askCoordinator(
  { client }: Pick<Admin, "client">,
  group: string,
): Promise<GroupActivity | "unsupported" | "unavailable"> {
  try {
    const { response } = await client.sendToCoordinator(
      group,
      describeGroups,
      () => ({ groups: [group], includeAuthorizedOperations: false, wantsActivity: true }),
      ({ groups }) => groups[0]?.errorCode ?? ErrorCode.NONE,
      { versions: VERSIONS, retryTimeoutMs: RETRY_MS },
    );
    const [described] = response.groups;
    if (described?.errorCode !== ErrorCode.NONE) return "unavailable";
    return decodeActivity(described) ?? "unsupported";
  } catch (error) {
    if (!isOperational(error)) throw error;
    return errorCode(error) === "ERR_UNSUPPORTED_VERSION" ? "unsupported" : "unavailable";
  }
}
