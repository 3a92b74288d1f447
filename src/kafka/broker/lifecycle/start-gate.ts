import type { Decoded } from "../../../codec/schema.ts";
import type { Timers } from "../../../host/clock.ts";
import { isOperational } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { Api } from "../../protocol/api.ts";
import type { Route } from "../../network/request.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../../protocol/messages/offset-for-leader-epoch.ts";
import { replicaIdOf } from "../handlers/fetch.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** If no controller sends metadata for this long, clients are served from the empty cache. */
const WAIT_MS_MAX = 10_000;

/** Followers' requests are never held back, because the leader's producers wait for their fetches. */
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
  /** The topics in ZooKeeper at startup. */
  readonly topics: readonly string[];
  /** Whether, according to ZooKeeper now, the controller will still send one of these topics. */
  isAnyPending(topics: readonly string[]): Promise<boolean>;
  /** True for requests that bypass the gate. */
  passes(api: Api, request: unknown): boolean;
}

/**
 * Holds client requests at startup until the controller has sent at least one broker and every topic in `topics`,
 * except topics that it never will send: those deleted since, and those that never had a leader. Apache Kafka responds
 * at once with no brokers and no topics, which is the first response many clients get from a restarted broker. This
 * difference is deliberate; see docs/reference/differences.md.
 */
export function gateUntilMetadata(
  routes: readonly Route[],
  options: GateOptions,
): { readonly routes: Route[]; isOpen(): boolean; close(): void } {
  const { metadata, timers, tasks, topics } = options;
  let open = false;
  let close: () => void = () => undefined;
  const opened = new Promise<void>((resolve) => {
    const openGate = (): void => {
      open = true;
      stop();
      timer.cancel();
      resolve();
    };
    const check = async (missing: readonly string[]): Promise<void> => {
      try {
        if (!(await options.isAnyPending(missing))) openGate();
      } catch (error) {
        // If ZooKeeper fails, the next update or the timeout decides.
        if (!isOperational(error)) throw error;
      }
    };
    // A new controller sends the brokers first, and topics only after it has elected their leaders.
    const stop = metadata.watch(() => {
      if (metadata.brokers.length === 0) return false;
      const missing = topics.filter((topic) => !metadata.hasTopic(topic));
      if (missing.length === 0) openGate();
      else tasks.run(() => check(missing));
      return open;
    });
    const timer = timers.after(WAIT_MS_MAX, openGate);
    close = openGate;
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
