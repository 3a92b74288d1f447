import type { SimNode } from "../../src/host/sim/node.ts";
import { readFetched } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { BATCH_HEADER_BYTES, batchMagic, isBatchChecksumValid, wholeBatchSize } from "../../src/kafka/records/batch.ts";
import { filesOfNode, type StoredFiles } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";
import { idOf, type Acknowledged, type AcknowledgedRecord, type RecordSource } from "./acknowledged.ts";
import { LOG_DIRECTORY, type ClusterWorld } from "./cluster-world.ts";
import { segmentsIn } from "./stored-logs.ts";

/**
 * Invariants, checked throughout a run:
 * 1. Each acknowledged record is in a valid batch on some broker's disk, whether that broker is up or not. Any file of
 *    the partition counts: a segment, one that was set aside, or the bytes that a repair cut out.
 * 2. The last copy is removed only on request (see `RecordSource`), or by a fault inside `destroying`.
 */

/** A record without a copy never comes back, so the interval only decides how soon the loss is reported. */
const CHECK_EVERY_MS = 1000;
/** Segments at any stage, `.damaged` files, and files that are being rewritten. */
const MAY_HOLD_BATCHES = /\.log($|\.)|\.tmp$/;

export class LastCopies {
  readonly #cluster: ClusterWorld;
  readonly #acknowledged: Acknowledged;
  /** By machine and path: what the file held when it was last read. */
  readonly #parsed = new Map<string, { readonly bytes: Buffer; readonly ids: ReadonlySet<string> }>();
  #checkedMs = 0;

  constructor(cluster: ClusterWorld, acknowledged: Acknowledged) {
    this.#cluster = cluster;
    this.#acknowledged = acknowledged;
    for (const node of cluster.brokers)
      node.afterEvent.push(() => {
        if (cluster.world.nowMs >= this.#checkedMs + CHECK_EVERY_MS) this.check();
      });
  }

  check(): void {
    const sinceMs = this.#checkedMs;
    this.#checkedMs = this.#cluster.world.nowMs;
    for (const source of this.#acknowledged.sources) {
      const [first, ...more] = this.#withoutCopy(source);
      if (first === undefined) continue;
      throw new Violation(
        "the last copy of a record survives",
        `${first.id}, acknowledged at offset ${first.offset} of ${partitionName(source.topic, source.partition)}, ` +
          `and ${more.length} more left the disks between ${sinceMs} and ${this.#checkedMs} ms`,
      );
    }
  }

  /** Runs a fault that changes disks. Records whose last copy it removes are not counted as lost by the brokers. */
  destroying(fault: () => void): void {
    this.check();
    fault();
    for (const source of this.#acknowledged.sources)
      for (const record of this.#withoutCopy(source)) this.#acknowledged.writeOff(source, record);
  }

  #withoutCopy(source: RecordSource): readonly AcknowledgedRecord[] {
    const name = partitionName(source.topic, source.partition);
    const { brokers } = this.#cluster;
    let missing = this.#acknowledged.toKeep(source);
    if (source.retained === true) {
      const startOffset = Math.max(0, ...brokers.map((node) => segmentsIn(filesOfNode(node), name)[0] ?? 0));
      missing = missing.filter(({ offset }) => offset >= startOffset);
    }
    for (const node of brokers) {
      if (missing.length === 0) break;
      const files = batchFilesOf(filesOfNode(node), name).map((path) => this.#idsIn(node, path));
      missing = missing.filter(({ id }) => !files.some((ids) => ids.has(id)));
    }
    return missing;
  }

  #idsIn(node: SimNode, path: string): ReadonlySet<string> {
    const bytes = node.disk.peek(path) ?? Buffer.alloc(0);
    const known = this.#parsed.get(node.name + path);
    if (known?.bytes.equals(bytes) === true) return known.ids;
    const ids = idsIn(bytes);
    this.#parsed.set(node.name + path, { bytes, ids });
    return ids;
  }
}

/** The files in every directory that is named after the partition, at any depth. */
function batchFilesOf(files: StoredFiles, partition: string, directory = LOG_DIRECTORY, inside = false): string[] {
  return files.list(directory).flatMap(({ name, isDirectory }) => {
    const path = `${directory}/${name}`;
    if (!isDirectory) return inside && MAY_HOLD_BATCHES.test(name) ? [path] : [];
    return batchFilesOf(files, partition, path, inside || name === partition || name.startsWith(`${partition}.`));
  });
}

/** Skips whatever is not a valid batch. */
function idsIn(file: Buffer): Set<string> {
  const ids = new Set<string>();
  for (let at = 0; at + BATCH_HEADER_BYTES <= file.length;) {
    const size = batchMagic(file, at) === 2 ? wholeBatchSize(file, at, file.length) : 0;
    if (size <= 0 || !isBatchChecksumValid(file, at, size)) {
      at += 1;
      continue;
    }
    const bytes = file.subarray(at, at + size);
    for (const record of readFetched({ topic: "", partition: 0, bytes, from: -Infinity, aborted: undefined }).records)
      ids.add(idOf(record));
    at += size;
  }
  return ids;
}
