/**
 * ZooKeeper's size limits on input. `jute.maxbuffer` limits a client frame. A string or buffer in a file or between
 * servers may be larger by `zookeeper.jute.maxbuffer.extrasize`. Source: BinaryInputArchive.checkLength.
 */
export interface JuteLimits {
  readonly frameBytesMax: number;
  /** Longest string or buffer in a log, a snapshot or a quorum packet. */
  readonly fieldBytesMax: number;
  /**
   * Longest transaction. Sequence suffixes and expanded ACLs can make a multi larger in the log than in its request.
   */
  readonly transactionBytesMax: number;
}

const MAX_BUFFER = 0xfffff;
const EXTRA_SIZE_MIN = 1024;
const TRANSACTION_EXTRA_BYTES = 512 * 1024;

export function juteLimits(maxBuffer = MAX_BUFFER, extraSize = maxBuffer): JuteLimits {
  const fieldBytesMax = maxBuffer + Math.max(extraSize, EXTRA_SIZE_MIN);
  return {
    frameBytesMax: maxBuffer,
    fieldBytesMax,
    transactionBytesMax: Math.max(fieldBytesMax, 2 * maxBuffer + TRANSACTION_EXTRA_BYTES),
  };
}
