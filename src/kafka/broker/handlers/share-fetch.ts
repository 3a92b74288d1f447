import type { Decoded, Input } from "../../../codec/schema.ts";
import { sleep } from "../../../host/wait.ts";
import { route, type Handler, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { AcquireMode, shareFetch, ShareSessionEpoch } from "../../protocol/messages/share-fetch.ts";
import { refused, type Refusal } from "../../records/validate.ts";
import type { Delivery } from "../../share/share-partition.ts";
import { endLease, releaseRecords, withLease, type FetchLease, type FetchMemory } from "../fetch/fetch-memory.ts";
import { SessionFetch, type FetchLimits } from "../share-fetch/session-fetch.ts";
import {
  acknowledgeAll,
  byTopicId,
  memberOf,
  namedPartitions,
  refusedResponse,
  requiredActions,
  type Acknowledged,
  type NamedPartition,
} from "../share-fetch/session-request.ts";
import { partitionKey, type ShareSession, type TopicIdPartition } from "../share-fetch/share-session.ts";
import { ShareView, type ShareServices } from "../share-fetch/share-view.ts";

/** A client that is refused a session tries again at once, so its response is delayed, by at most this long. */
const REFUSAL_DELAY_MS_MAX = 5000;

type Request = Decoded<typeof shareFetch.request>;
type Response = Input<typeof shareFetch.response>;

/**
 * ShareFetch, versions 1 and 2. Version 2 adds the acquire mode, and can renew locks. BatchSize is only a hint, and unused.
 * Source: KafkaApis.handleShareFetchRequest at 4.4.0.
 */
export function shareFetchRoute(services: ShareServices, memory: FetchMemory): Route {
  const handle: Handler<typeof shareFetch> = (request, context) =>
    withLease(memory, (lease) => respond(services, request, context, lease));
  return route(shareFetch, requiredActions, handle, {
    bulkKind: "fetch",
    releaseResponse: (response, _apiVersion, wasSent) => {
      endLease(response);
      if (wasSent) releaseRecords(services.host.buffers, response);
    },
  });
}

async function respond(
  services: ShareServices,
  request: Request,
  context: RequestContext,
  lease: FetchLease,
): Promise<Response> {
  const arrivedAt = services.partitions.sequence.next();
  // A throttled fetch acquires nothing, but its acknowledgements count.
  const quotaBytes = wantsRecords(request) ? (context.meter?.admitFetch() ?? Infinity) : 0;
  const view = new ShareView(services, shareFetch, context);
  const named = await namedPartitions(view, request);
  const session = await updatedSession(view, request, named, arrivedAt);
  if ("error" in session) {
    if (session.error === ErrorCode.SHARE_SESSION_LIMIT_REACHED && request.maxWaitMs > 0)
      await sleep(services.host.timers, Math.min(request.maxWaitMs, REFUSAL_DELAY_MS_MAX));
    return refusedResponse(session);
  }
  const limits = limitsOf(view, session, request, quotaBytes, lease);
  const fetch = new SessionFetch(view, session, limits, arrivedAt);
  const acknowledging = acknowledgeAll(view, session, request, named.some(mayAcknowledge) ? named : []);
  const [acknowledged] = await Promise.all([acknowledging, quotaBytes > 0 ? fetch.run(acknowledging) : undefined]);
  return {
    errorCode: ErrorCode.NONE,
    acquisitionLockTimeoutMs: limits.settings.lockDurationMs,
    responses: await responsesOf(view, session, fetch, acknowledged),
    nodeEndpoints: view.nodeEndpoints,
  };
}

function wantsRecords({ shareSessionEpoch, maxRecords, maxBytes }: Request): boolean {
  return shareSessionEpoch !== ShareSessionEpoch.close && Math.min(maxRecords, maxBytes) > 0;
}

/** Of a repeated partition, only the last entry is known. */
function mayAcknowledge({ batches, isRepeated }: NamedPartition): boolean {
  return batches.length > 0 || isRepeated;
}

function requestProblem(request: Request, named: readonly NamedPartition[]): string | undefined {
  const { maxBytes, minBytes, maxRecords, maxWaitMs, shareAcquireMode: mode } = request;
  if (request.isRenewAck && [maxBytes, minBytes, maxRecords, maxWaitMs].some((limit) => limit !== 0))
    return "With IsRenewAck, the fields MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0.";
  if (mode !== AcquireMode.batchOptimized && mode !== AcquireMode.recordLimit)
    return `ShareAcquireMode must be 0 or 1, not ${mode}.`;
  if (request.shareSessionEpoch === ShareSessionEpoch.open && named.some(({ batches }) => batches.length > 0))
    return "A request that opens a share session can't acknowledge records.";
  return undefined;
}

async function updatedSession(
  { services: { sessions }, context }: ShareView,
  request: Request,
  named: readonly NamedPartition[],
  arrivedAt: number,
): Promise<ShareSession | Refusal> {
  const { pace } = context;
  const { shareSessionEpoch: epoch } = request;
  const member = memberOf(request);
  if ("error" in member) return member;
  const problem = requestProblem(request, named);
  if (problem !== undefined) return refused(ErrorCode.INVALID_REQUEST, problem);
  const session = epoch === ShareSessionEpoch.open ? sessions.open(member, context) : sessions.resume(member, epoch);
  if ("error" in session || epoch === ShareSessionEpoch.close) return session;
  const added = await pace.filter(named, (one) => !session.has(one));
  const refusal = sessions.makeRoom(session, added.length, context);
  if (refusal !== undefined) return refusal;
  await pace.map(added, (one) => session.add(one, arrivedAt));
  if (epoch === ShareSessionEpoch.open) return session;
  for (const { topicId, partitions } of request.forgottenTopicsData) {
    if (pace.spend(1)) await pace.pause();
    await pace.map(partitions, (partition) => session.forget({ topicId, partition }));
  }
  return session;
}

function limitsOf(
  { services }: ShareView,
  { groupId }: ShareSession,
  request: Request,
  quotaBytes: number,
  lease: FetchLease,
): FetchLimits {
  const settings = services.settingsOf(groupId);
  const bytesMax = Math.min(request.maxBytes, quotaBytes, services.fetchBytesMax, lease.bytesMax);
  return {
    recordsMax: request.maxRecords,
    finishesBatch: request.shareAcquireMode === AcquireMode.batchOptimized,
    bytesMin: Math.min(request.minBytes, bytesMax),
    bytesMax,
    waitMsMax: request.maxWaitMs,
    lease,
    settings,
  };
}

interface PartitionOutcome extends TopicIdPartition {
  readonly acknowledged: Acknowledged | undefined;
  readonly fetched: Delivery | ErrorCode;
}

async function responsesOf(
  view: ShareView,
  session: ShareSession,
  fetch: SessionFetch,
  acknowledgements: readonly Acknowledged[],
): Promise<Response["responses"]> {
  const { pace } = view.context;
  const outcomes = new Map<string, PartitionOutcome>();
  await pace.map(acknowledgements, (acknowledged) => {
    const { topicId, partition } = acknowledged;
    outcomes.set(partitionKey(acknowledged), { topicId, partition, acknowledged, fetched: ErrorCode.NONE });
  });
  await pace.map(session.partitions, ([key, entry]) => {
    const fetched = fetch.results.get(entry);
    if (fetched === undefined && !entry.mustReport) return;
    entry.mustReport = typeof fetched === "number";
    const { topicId, partition } = entry;
    outcomes.set(key, {
      topicId,
      partition,
      acknowledged: outcomes.get(key)?.acknowledged,
      fetched: fetched ?? ErrorCode.NONE,
    });
  });
  return byTopicId(pace, outcomes.values(), (outcome) => {
    const { acknowledged, fetched } = outcome;
    const errorCode = typeof fetched === "number" ? fetched : ErrorCode.NONE;
    const delivery = typeof fetched === "number" ? undefined : fetched;
    return {
      partitionIndex: outcome.partition,
      errorCode,
      acknowledgeErrorCode: acknowledged?.errorCode ?? ErrorCode.NONE,
      acknowledgeErrorMessage: acknowledged?.errorMessage ?? null,
      currentLeader: view.leaderAfter(errorCode, outcome),
      records: delivery?.chunks ?? [],
      acquiredRecords: delivery?.acquired ?? [],
    };
  });
}
