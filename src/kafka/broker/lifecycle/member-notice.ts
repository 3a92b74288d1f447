import type { Host } from "../../../host/host.ts";
import { sleep } from "../../../host/wait.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { NOTICE_MS_MAX } from "../../coordinators/group/moved-members.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

const CHECK_EVERY_MS = 50;
/** After a controlled shutdown that has failed, the partitions that this broker still leads may never move. */
const DOUBTFUL_MOVE_MS_MAX = 500;

export interface MemberNoticeOptions {
  readonly host: Pick<Host, "clock" | "timers" | "log">;
  readonly brokerId: number;
  readonly groups: Pick<GroupCoordinator, "movedMembers" | "partitionsWithMembers">;
  readonly metadata: Pick<MetadataCache, "partition" | "broker">;
  /** Whether the controlled shutdown has succeeded. */
  readonly isHandedOver: boolean;
  readonly hurry: AbortSignal | undefined;
}

/**
 * Keeps a stopping broker serving until its groups' members have heard that their coordinator has moved, for at most
 * NOTICE_MS_MAX. KafkaJS and @platformatic/kafka would otherwise keep trying the closed port.
 */
export async function waitUntilMembersHaveHeard(options: MemberNoticeOptions): Promise<void> {
  const { host, groups, hurry } = options;
  const startMs = host.clock.monotonicMs();
  const moveMsMax = options.isHandedOver ? NOTICE_MS_MAX : DOUBTFUL_MOVE_MS_MAX;
  const shouldWait = (): boolean => {
    const waitedMs = host.clock.monotonicMs() - startMs;
    if (hurry?.aborted === true || waitedMs >= NOTICE_MS_MAX) return false;
    if (groups.movedMembers.awaitedPartitions().some((partition) => !seemsToStopToo(options, partition))) return true;
    // The controller's response can overtake the request that ends this broker's leadership.
    return waitedMs < moveMsMax && groups.partitionsWithMembers().some((partition) => canMove(options, partition));
  };
  if (!shouldWait()) return;
  host.log.child("broker").info("Waiting for group members to learn of their new coordinator");
  do await sleep(host.timers, CHECK_EVERY_MS, hurry);
  while (shouldWait());
}

function canMove({ metadata, brokerId }: MemberNoticeOptions, partition: number): boolean {
  return metadata.partition(GROUP_METADATA_TOPIC, partition)?.isr.some((id) => id !== brokerId) === true;
}

/**
 * Whether the partition's other brokers seem to be going away as well, as when all servers get their signal at once. Each
 * stopping broker leaves the ISR, except for the last, which would wait for this one.
 */
function seemsToStopToo({ metadata, brokerId }: MemberNoticeOptions, partition: number): boolean {
  const { replicas = [], isr = [] } = metadata.partition(GROUP_METADATA_TOPIC, partition) ?? {};
  const others = replicas.filter((id) => id !== brokerId);
  if (others.every((id) => metadata.broker(id) === undefined)) return true;
  return others.length > 1 && isr.length === 1;
}
