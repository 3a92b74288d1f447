import type { Chunk } from "../../host/file-range.ts";
import type { Pace } from "../../host/scheduler/pace.ts";
import type { Slot } from "./admission-core.ts";
import type { IncomingRequest } from "./decode-request.ts";
import type { RequestMeter } from "./request-meter.ts";
import type { ApiMetrics, RequestTimes } from "./request-metrics.ts";
import type { closeConnection, RequestContext, Route } from "./request.ts";

export type Encoded = readonly Chunk[] | typeof closeConnection;

/** A request in flight, and its response. Times are in ms of the monotonic clock. */
export class Exchange implements RequestTimes {
  readonly slot: Slot<Exchange>;
  readonly route: Route;
  readonly correlationId: number;
  readonly body: NonNullable<IncomingRequest["body"]>;
  readonly context: RequestContext;
  readonly pace: Pace;
  readonly meter: RequestMeter | undefined;
  readonly metrics: ApiMetrics;
  readonly version: number;
  readonly responseVersion: number;
  /** Set once the response is ready. */
  encoded: Encoded | undefined = undefined;
  /** Called when the last chunk has been sent. */
  onSent: (() => void) | undefined = undefined;
  readonly receivedMs: number;
  readonly begunMs: number;
  /** When the handler returned a response or a promise of one. */
  handledMs: number;
  /** When the response was ready. */
  completedMs = 0;

  constructor(
    slot: Slot<Exchange>,
    request: IncomingRequest,
    context: RequestContext,
    metrics: ApiMetrics,
    begunMs: number,
  ) {
    this.slot = slot;
    // The request itself is not kept, because it refers to the whole frame.
    this.route = request.route;
    this.correlationId = request.header.correlationId;
    this.body = request.body ?? {};
    this.context = context;
    this.pace = context.pace;
    this.meter = context.meter;
    this.metrics = metrics;
    this.version = request.version;
    // An ApiVersions request of an unknown version gets a version 0 response; its body is not read (KIP-511).
    this.responseVersion = request.body === undefined ? 0 : request.version;
    this.receivedMs = slot.receivedMs;
    this.begunMs = begunMs;
    this.handledMs = begunMs;
  }
}
