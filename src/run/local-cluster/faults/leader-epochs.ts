import type { Decoded } from "../../../codec/schema.ts";
import type { Route } from "../../../kafka/network/request.ts";
import { updateMetadata } from "../../../kafka/protocol/messages/update-metadata.ts";
import type { FaultState } from "./fault-state.ts";

/**
 * The leader epoch at which a topic starts after a reset. The kit reports those of the topics that it deletes. A node
 * also notes them from the controller's updates, because a test may delete a topic itself.
 */
export class LeaderEpochs {
  readonly #seen = new Map<string, number>();
  readonly #first = new Map<string, number>();

  set({ leaderEpochs, isResetting }: Pick<FaultState, "leaderEpochs" | "isResetting">): void {
    for (const [topic, epoch] of leaderEpochs) raise(this.#first, topic, epoch);
    if (isResetting) for (const [topic, epoch] of this.#seen) raise(this.#first, topic, epoch);
  }

  readonly firstOf = (topic: string): number => this.#first.get(topic) ?? 0;

  readonly watch = (route: Route): Route => {
    if (route.api.key !== updateMetadata.key) return route;
    const handle: Route["handle"] = (request, context) => {
      const { topicStates } = request as Decoded<typeof updateMetadata.request>;
      for (const { topicName, partitionStates } of topicStates)
        for (const { leaderEpoch } of partitionStates) raise(this.#seen, topicName, leaderEpoch);
      return route.handle(request, context);
    };
    return { ...route, handle };
  };
}

function raise(epochs: Map<string, number>, topic: string, epoch: number): void {
  if (epoch > (epochs.get(topic) ?? 0)) epochs.set(topic, epoch);
}
