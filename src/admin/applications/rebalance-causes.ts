import type { RebalanceCause, RebalanceEvent } from "../../kafka/protocol/group-activity/types.ts";
import { assertNever } from "../../lib/assert.ts";
import { durationText } from "../../lib/text/wording.ts";

/** What the member did, to follow its name. */
export const CAUSE_TEXTS: Readonly<Record<RebalanceCause, string>> = {
  joined: "joined",
  left: "left",
  removed: "was removed by an administrator",
  "poll-interval": "did not poll in time",
  "session-expired": "let its session expire",
  "rejoin-timeout": "did not rejoin in time",
  subscription: "changed its subscription",
  rejoined: "asked for a rebalance",
  replaced: "replaced a static member",
  topics: "the subscribed topics changed",
  other: "the coordinator needed a rebalance",
};

/** Brokers report a host in Java's format, with a leading slash. */
export function clientText({ clientId, host }: Pick<RebalanceEvent, "clientId" | "host">): string {
  return `client "${clientId}" at ${host.replace(/^\//, "")}`;
}

/** What to do about a member that keeps causing this event. */
export function cureOf(event: RebalanceEvent): string {
  const { cause, timeoutMs, assignor } = event;
  const now = timeoutMs === undefined ? "" : ` (now ${durationText(timeoutMs)})`;
  const isKafkaJs = assignor === "RoundRobinAssigner" || event.clientId === "kafkajs";
  switch (cause) {
    case "poll-interval":
      return `Raise max.poll.interval.ms${now}, or do less work between polls. In Java, lower max.poll.records.`;
    case "rejoin-timeout":
      return `Raise ${isKafkaJs ? "rebalanceTimeout" : "max.poll.interval.ms"}${now}, or finish each batch of records sooner.`;
    case "session-expired": {
      const killed = "If its process is killed or crashes, find out why, and close the consumer on shutdown.";
      if (isKafkaJs) return `Raise sessionTimeout${now}, or call heartbeat() while a slow handler runs. ${killed}`;
      // In the consumer protocol the timeout is the group's, and clients refuse to set it.
      const setting = assignor === "" ? "the group's consumer.session.timeout.ms" : "session.timeout.ms";
      return `${killed} If it only pauses, raise ${setting}${now}.`;
    }
    case "subscription":
      return "Subscribe once, not in the poll loop. If it subscribes to a pattern, check what creates and deletes those topics.";
    case "rejoined":
      return "Look in the client's log for why it rejoins, such as changing topic metadata or calls of enforceRebalance().";
    case "removed":
      return "Find the tool or script that removes the group's members.";
    case "left":
    case "joined":
    case "replaced":
    case "topics":
    case "other":
      return "Look in that application's log for why it stops or crashes. Keep one consumer open instead of one for each task.";
    default:
      return assertNever(cause);
  }
}
