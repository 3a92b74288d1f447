import { syncFile, writeFileSync } from "../../host/durable-file.ts";
import type { Host } from "../../host/host.ts";
import { assert } from "../../lib/assert.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import {
  batchBaseOffset,
  batchIsControl,
  batchLastOffset,
  batchMaxTimestamp,
  clearBatchProducer,
  setBatchOffsetAndEpoch,
  wholeBatchSize,
} from "../records/batch.ts";
import { rollBase } from "./append/log-appender.ts";
import { formatLeaderEpochs } from "./files/checkpoint.ts";
import { LEADER_EPOCH_FILE, segmentFileName } from "./files/names.ts";
import { SideFiles } from "./files/side-files.ts";
import type { LogConfig } from "./log-config.ts";
import { encodeSnapshot } from "./producers/producer-snapshot.ts";
import { SegmentCache } from "./segments/segment-cache.ts";
import { Segment } from "./segments/segment.ts";

interface OfflineLog {
  /** An empty directory. */
  readonly path: string;
  readonly config: LogConfig;
  readonly startOffset: number;
  /** Every batch gets this epoch. */
  readonly leaderEpoch: number;
}

/** Writes a new log without a broker, as a clean shutdown would leave it. The log has no producers and no transactions. */
export class OfflineLogWriter {
  endOffset: number;
  readonly #host: Host;
  readonly #log: OfflineLog;
  readonly #cache: SegmentCache;
  readonly #segments: Segment[] = [];
  #active: Segment;

  constructor(host: Host, log: OfflineLog) {
    this.#host = host;
    this.#log = log;
    this.#cache = new SegmentCache(Infinity, new TaskGroup((error) => host.fail(error)));
    this.endOffset = log.startOffset;
    this.#active = this.#addSegment(log.startOffset);
  }

  /** Appends whole v2 batches of committed records, and commit markers, at their own offsets. Changes their headers in place. */
  async append(bytes: Buffer): Promise<void> {
    const { config, leaderEpoch } = this.#log;
    const wallMs = this.#host.clock.wallMs();
    let unwrittenAt = 0;
    for (let at = 0, size = 0; at < bytes.length; at += size) {
      size = wholeBatchSize(bytes, at, bytes.length);
      assert(size > 0, "only whole batches can be appended");
      const [baseOffset, lastOffset] = [batchBaseOffset(bytes, at), batchLastOffset(bytes, at)];
      assert(baseOffset >= this.endOffset, "the offsets of a log must ascend");
      setBatchOffsetAndEpoch(bytes, at, baseOffset, leaderEpoch);
      if (!batchIsControl(bytes, at)) clearBatchProducer(bytes, at, size);
      if (this.#active.mustRollBefore(size, lastOffset, batchMaxTimestamp(bytes, at), wallMs, config)) {
        await this.#write(bytes.subarray(unwrittenAt, at));
        unwrittenAt = at;
        await this.#roll(rollBase(bytes, at, this.endOffset));
      }
      this.#active.trackBatch(bytes, at, size);
      this.endOffset = lastOffset + 1;
    }
    await this.#write(bytes.subarray(unwrittenAt));
  }

  /** Makes the directory's contents durable. */
  async finish(): Promise<void> {
    const { disk } = this.#host;
    const { path, startOffset, leaderEpoch } = this.#log;
    await this.#finishSegment();
    const epochs = this.endOffset > startOffset ? [{ epoch: leaderEpoch, startOffset }] : [];
    const files = new Map<string, Buffer>([[LEADER_EPOCH_FILE, Buffer.from(formatLeaderEpochs(epochs))]]);
    // Without these, a broker would search the whole log for producers.
    for (const offset of [this.#active.baseOffset, this.endOffset])
      if (offset > startOffset) files.set(segmentFileName(offset, "snapshot"), encodeSnapshot(new Map()));
    for (const [name, content] of files) {
      writeFileSync(disk, `${path}/${name}`, content);
      await syncFile(disk, `${path}/${name}`);
    }
    new SideFiles(disk, { path }).saveManifest(this.#segments, true);
    await disk.syncDirectory(path);
  }

  /** Releases the files of a log that will not be finished. */
  abandon(): Promise<void> {
    return this.#active.close();
  }

  async #write(bytes: Buffer): Promise<void> {
    if (bytes.length === 0) return;
    await this.#active.file.write([bytes], this.#active.writtenBytes);
    this.#active.markWritten(this.#active.sizeBytes);
  }

  async #roll(baseOffset: number): Promise<void> {
    // An empty segment takes even a batch that exceeds its limits.
    if (baseOffset === this.#active.baseOffset) return;
    await this.#finishSegment();
    this.#active = this.#addSegment(baseOffset);
  }

  async #finishSegment(): Promise<void> {
    try {
      this.#active.deactivate();
      await this.#active.sync();
    } finally {
      await this.#active.close();
    }
  }

  #addSegment(baseOffset: number): Segment {
    const segment = Segment.create({
      disk: this.#host.disk,
      cache: this.#cache,
      directory: this.#log,
      baseOffset,
      config: { ...this.#log.config, preallocate: false },
      sizeBytes: 0,
      createdMs: this.#host.clock.wallMs(),
      rollJitterMs: 0,
    });
    this.#segments.push(segment);
    return segment;
  }
}
