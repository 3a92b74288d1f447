import type { TraceEntry } from "./schedule.ts";

/** An inclusive range. Times are in milliseconds, with microsecond precision. */
export type Range = readonly [least: number, most: number];

/** Rates are probabilities per delivery. All options may be changed during a run. */
export interface NetworkOptions {
  latencyMs: Range;
  /** Occasionally a delivery takes up to `spikeMs` longer. */
  spikeMs: number;
  spikesPerMille: number;
  /** How often a turn's writes are split at a random byte. */
  splitsPerMille: number;
  /** How often a connection is reset mid-stream. */
  resetsPerMillion: number;
  /** How often a killed process's socket sends a reset instead of a FIN. Unread input always causes a reset. */
  killResetsPerMille: number;
  /** Maximum bytes in flight per direction, from the sending process to the receiving one. */
  windowBytes: number;
  /** `write` returns false once this many bytes are queued. */
  highWaterBytes: number;
  /** Smaller ranges of a file are not sent by `Connection.fileSender`. */
  fileRangeBytesMin: number;
  /** A connection fails with ETIMEDOUT if data stays unacknowledged for this long. */
  ackTimeoutMs: number;
}

/** Rates are probabilities per operation. All options may be changed during a run. */
export interface DiskOptions {
  latencyMs: Range;
  syncMs: Range;
  /** Occasionally an operation takes up to `spikeMs` longer. */
  spikeMs: number;
  spikesPerMille: number;
  /** How many asynchronous operations of a process run at once. The others wait in order. Applies from the next start. */
  poolSize: number;
  /** Asynchronous reads of open files share this speed, in order. */
  readBytesPerSecond: number;
  readErrorsPerMillion: number;
  writeErrorsPerMillion: number;
  syncErrorsPerMillion: number;
  capacityBytes: number;
  /** Every change fails with EROFS, as after the kernel has remounted a failing disk. */
  readOnly: boolean;
  /** Age at which the kernel writes back unsynced changes. */
  writebackMs: number;
  /** Whether a power loss may keep only part of a write, and whether it may replace a write with garbage. */
  tearing: boolean;
  garbling: boolean;
  /** NTFS's rules for open files and names, and the blocking calls of real/windows-disk.ts. Applies from the next start. */
  windows: boolean;
}

export interface WorldOptions {
  /** 64 bits; reports print it in decimal. */
  readonly seed: bigint | number | string;
  /** A run that exceeds this many events fails. */
  readonly eventsMax?: number;
  /** The wall clock's start, in milliseconds since the Unix epoch. */
  readonly epochMs?: number;
  /** Maximum random offset of each machine's wall clock. */
  readonly clockSkewMsMax?: number;
  /** Maximum random drift of each machine's clock. */
  readonly clockDriftPpmMax?: number;
  /** Maximum random lateness of a timer. */
  readonly timerLateMsMax?: number;
  /** Buffers of at least this size are pooled, and poisoned on release. */
  readonly pooledBytesMin?: number;
  readonly net?: Partial<NetworkOptions>;
  readonly disk?: Partial<DiskOptions>;
  /** Log lines kept for each node. */
  readonly logLinesMax?: number;
  /** Receives each log line as it is written. */
  readonly print?: (line: string) => void;
  /** Whether a node failure is expected. By default every `Host.fail` and every uncaught error fails the run. */
  readonly expected?: (failure: NodeFailure) => boolean;
  /** Observes the input of the rolling hash, to find where two runs diverge. */
  readonly onEvent?: ((entry: TraceEntry) => void) | undefined;
}

/** A process that stopped on a fatal error. */
export interface NodeFailure {
  readonly node: string;
  readonly life: number;
  readonly atMs: number;
  readonly reason: Error;
}

export const networkDefaults: Readonly<NetworkOptions> = {
  latencyMs: [0.1, 1],
  spikeMs: 50,
  spikesPerMille: 1,
  splitsPerMille: 100,
  resetsPerMillion: 0,
  killResetsPerMille: 500,
  windowBytes: 256 * 1024,
  highWaterBytes: 16 * 1024,
  fileRangeBytesMin: 64 * 1024,
  ackTimeoutMs: 900_000,
};

export const diskDefaults: Readonly<DiskOptions> = {
  latencyMs: [0.02, 0.2],
  syncMs: [0.1, 2],
  spikeMs: 100,
  spikesPerMille: 1,
  poolSize: Infinity,
  readBytesPerSecond: Infinity,
  readErrorsPerMillion: 0,
  writeErrorsPerMillion: 0,
  syncErrorsPerMillion: 0,
  capacityBytes: Infinity,
  readOnly: false,
  writebackMs: 30_000,
  tearing: true,
  garbling: true,
  windows: false,
};

/** Sets `windows` for the disks of all later worlds in this process, so that any seed or scenario can run with it. */
export function useWindowsDisks(): void {
  Object.assign(diskDefaults, { windows: true });
}

export const worldDefaults = {
  eventsMax: 10_000_000,
  epochMs: 1_767_225_600_000,
  clockSkewMsMax: 0,
  clockDriftPpmMax: 0,
  timerLateMsMax: 0,
  pooledBytesMin: 64,
  logLinesMax: 100,
};
