import { fineBounds, Histogram } from "../../lib/metrics.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCounts } from "./error-counts.ts";

/** The timestamps of a request, in ms of the monotonic clock. */
export interface RequestTimes {
  readonly version: number;
  readonly receivedMs: number;
  readonly begunMs: number;
  readonly handledMs: number;
  readonly completedMs: number;
}

/** What is counted only under an API's general name. */
export interface ApiOutcomes {
  readonly errors: ErrorCounts;
  /** Requests that have begun and have no response yet. */
  pending: number;
  /** Requests without a response that were refused by closing their connection. */
  refusedOneWay: number;
}

export interface ListenerCounts {
  accepted: number;
  failedAuthentications: number;
}

/** From a microsecond to just over a minute. */
const BOUNDS_MS = { least: 0.001, most: 65_000 };

/**
 * The request counts of one API, and where the time goes, in ms. On a single event loop Kafka's phases mean:
 * `queue`: from the frame's arrival to its decoding, while it waits behind earlier requests.
 * `local`: decoding, and the handler up to its first await.
 * `remote`: the handler's waits for other brokers, new records or the local disk.
 * `responseQueue`: the wait behind earlier responses.
 * `responseSend`: encoding the response and passing it to the socket, without network time.
 * Source: RequestChannel.scala, updateRequestMetrics.
 */
export class ApiMetrics {
  readonly outcomes: ApiOutcomes;
  /** By version. */
  readonly requests: Float64Array;
  readonly total: Histogram;
  readonly queue: Histogram;
  readonly local: Histogram;
  readonly remote: Histogram;
  readonly responseQueue: Histogram;
  readonly responseSend: Histogram;
  /** Records the same requests under the API's general name. */
  readonly #general: ApiMetrics | undefined;

  constructor(api: Api, bounds: Float64Array, general: ApiMetrics | undefined) {
    this.outcomes = general?.outcomes ?? { errors: new ErrorCounts(api), pending: 0, refusedOneWay: 0 };
    this.requests = new Float64Array(api.request.versions.last + 1);
    this.total = new Histogram(bounds);
    this.queue = new Histogram(bounds);
    this.local = new Histogram(bounds);
    this.remote = new Histogram(bounds);
    this.responseQueue = new Histogram(bounds);
    this.responseSend = new Histogram(bounds);
    this.#general = general;
  }

  /** Records a request whose response started to be sent at `sendingMs` and was passed to the socket at `sentMs`. */
  record(times: RequestTimes, sendingMs: number, sentMs: number): void {
    const { version, receivedMs, begunMs, handledMs, completedMs } = times;
    const at = Math.min(version, this.requests.length - 1);
    this.requests[at] = (this.requests[at] as number) + 1;
    this.queue.observe(begunMs - receivedMs);
    this.local.observe(handledMs - begunMs);
    this.remote.observe(completedMs - handledMs);
    this.responseQueue.observe(sendingMs - completedMs);
    this.responseSend.observe(sentMs - sendingMs);
    this.total.observe(sentMs - receivedMs);
    this.#general?.record(times, sendingMs, sentMs);
  }
}

/** The request metrics of a broker, across all listeners. */
export class RequestMetrics {
  /** By API. */
  readonly outcomes = new Map<string, ApiOutcomes>();
  readonly #bounds = fineBounds(BOUNDS_MS.least, BOUNDS_MS.most);
  readonly #byName = new Map<string, ApiMetrics>();

  /** `purpose` is a more specific name, such as FetchFollower. The request is recorded under both names. */
  of(api: Api, purpose: string | undefined): ApiMetrics {
    const name = purpose ?? api.name;
    const known = this.#byName.get(name);
    if (known !== undefined) return known;
    const created = new ApiMetrics(api, this.#bounds, purpose === undefined ? undefined : this.of(api, undefined));
    this.#byName.set(name, created);
    this.outcomes.set(api.name, created.outcomes);
    return created;
  }

  get byName(): ReadonlyMap<string, ApiMetrics> {
    return this.#byName;
  }
}
