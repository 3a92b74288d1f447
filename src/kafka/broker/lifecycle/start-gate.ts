import type { Decoded } from "../../../codec/schema.ts";
import type { Timers } from "../../../host/clock.ts";
import { errorCode } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/task-group.ts";
import type { Api } from "../../protocol/api.ts";
import type { Route } from "../../network/request.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../../protocol/messages/offset-for-leader-epoch.ts";
import { replicaIdOf } from "../handlers/fetch.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** Where no controller speaks up for so long, clients are told what is known: nothing. */
const WAIT_MS_MAX = 10_000;

/** A follower must reach its leader at once: its fetches are what the leader's clients wait for. */
export function isFromReplica(api: Api, request: unknown): boolean {
  switch (api.key) {
    case fetch.key:
      return replicaIdOf(request as Decoded<typeof fetch.request>) >= 0;
    case listOffsets.key:
      return (request as Decoded<typeof listOffsets.request>).replicaId >= 0;
    case offsetForLeaderEpoch.key:
      return (request as Decoded<typeof offsetForLeaderEpoch.request>).replicaId >= 0;
    default:
      return false;
  }
}

export interface GateOptions {
  readonly metadata: MetadataCache;
  readonly timers: Timers;
  readonly tasks: TaskGroup;
  /** Those of ZooKeeper. */
  readonly topics: readonly string[];
  /** Whether the controller has yet to tell of one of these, as ZooKeeper has it now. */
  isToCome(topics: readonly string[]): Promise<boolean>;
  /** Requests that do not wait. */
  passes(api: Api, request: unknown): boolean;
}

/**
 * Makes clients wait, at a broker's start, until the controller has told it of the cluster: of a broker, and of every
 * topic in `topics`, those that ZooKeeper held then, but for those that it never tells of: deleted meanwhile, or still
 * without a first leader. Apache's broker would answer them before, that there are no brokers and no topics: the first
 * request of many a client to a broker that has just come back. Deliberate; docs/compat.md.
 */
export function gateUntilMetadata(
  routes: readonly Route[],
  options: GateOptions,
): { readonly routes: Route[]; isOpen(): boolean; close(): void } {
  const { metadata, timers, tasks, topics } = options;
  let open = false;
  let close: () => void = () => undefined;
  const opened = new Promise<void>((resolve) => {
    const openUp = (): void => {
      open = true;
      stop();
      timer.cancel();
      resolve();
    };
    const look = async (missing: readonly string[]): Promise<void> => {
      try {
        if (!(await options.isToCome(missing))) openUp();
      } catch (error) {
        // Without an answer the next update decides, or the time.
        if (errorCode(error) === undefined) throw error;
      }
    };
    // A new controller first tells of brokers, and of topics only when it has settled their leaders.
    const stop = metadata.watch(() => {
      if (metadata.brokers.length === 0) return false;
      const missing = topics.filter((topic) => !metadata.hasTopic(topic));
      if (missing.length === 0) openUp();
      else tasks.run(() => look(missing));
      return open;
    });
    const timer = timers.after(WAIT_MS_MAX, openUp);
    close = openUp;
  });
  const gated = routes.map((route): Route => ({
    ...route,
    handle: (request, context) =>
      open || options.passes(route.api, request)
        ? route.handle(request, context)
        : opened.then(() => route.handle(request, context)),
  }));
  return { routes: gated, isOpen: () => open, close: () => close() };
}
