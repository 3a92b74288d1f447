import { brokerOfPath, paths, topicOfPath } from "../znodes/paths.ts";
import type { ControllerEvent } from "./effects.ts";
import type { WatchEvent } from "./ports.ts";

const childEvents: ReadonlyMap<string, ControllerEvent> = new Map([
  [paths.brokerIds, { kind: "brokerChange" }],
  [paths.topics, { kind: "topicChange" }],
  [paths.deleteTopics, { kind: "topicDeletion" }],
  [paths.isrChanges, { kind: "isrChange" }],
  [paths.logDirEvents, { kind: "logDirEvent" }],
]);

/** Maps a fired watch to a controller event. Returns undefined if another watch covers the change. */
export function eventOfWatch({ kind, path }: WatchEvent): ControllerEvent | undefined {
  if (path === paths.controller) return { kind: "controllerChange" };
  if (kind === "childrenChanged") return childEvents.get(path);
  if (path === paths.reassignPartitions) return { kind: "reassignmentZnode" };
  if (path === paths.preferredElection) return kind === "created" ? { kind: "preferredElection" } : undefined;
  if (kind !== "dataChanged") return undefined;
  const brokerId = brokerOfPath(path);
  if (brokerId !== undefined) return { kind: "brokerModification", brokerId };
  const topic = topicOfPath(path);
  return topic === undefined ? undefined : { kind: "partitionChange", topics: [topic] };
}

/**
 * Takes the next event from the queue. Changes to topics that follow each other become one event: handled singly, thousands
 * of them would each wait for ZooKeeper, and hold up a broker's failure behind them.
 */
export function takeEvent(queue: ControllerEvent[]): ControllerEvent | undefined {
  const topics = new Set<string>();
  let count = 0;
  for (let event = queue[0]; event?.kind === "partitionChange"; event = queue[++count])
    for (const topic of event.topics) topics.add(topic);
  if (count === 0) return queue.shift();
  queue.splice(0, count);
  return { kind: "partitionChange", topics: [...topics] };
}
