/**
 * Counts one request against its client's quotas. A throttle time is the whole number of milliseconds for which the
 * connection must handle no further request.
 */
export interface RequestMeter {
  /** Call when the handler has returned. The throttle time holds back the requests pipelined behind this one. */
  handled(requestBytes: number, busyMs: number): number;
  /** Call when the reply is ready. Returns the throttle time that the response reports. */
  completed(): number;
  /** After a Produce request was throttled: a sentence that names the quota and its value. */
  exceededQuota(): string;
  /** Call when the response has been encoded. */
  encoded(responseBytes: number, busyMs: number): void;
  /** How many bytes of records a Fetch may read. 0 if it is throttled, and must get an empty response. */
  admitFetch(): number;
  /** Counts partitions that are about to be created or deleted. False if they must be refused instead. */
  admitMutations(partitions: number): boolean;
}
