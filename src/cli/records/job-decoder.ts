import { placeText, recordsAt } from "../../admin/records-at.ts";
import { sleep } from "../../host/wait.ts";
import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ShareGroupAdmin } from "../../kafka/client/admin/share-group-admin.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import { ignoreNotFound, type RegistryClient } from "../../schemas/client.ts";
import type { Decoder } from "../../schemas/record-decoder.ts";
import { decodedSlices, type SliceBudget, type SliceDecoder } from "../../schemas/slices.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { LONG_BYTES } from "./schema-warnings.ts";

const RETRY_MS = 1000;

export interface JobDecoderOptions {
  readonly registry: RegistryClient | undefined;
  readonly decoder: Decoder;
  /** The parts that are printed. */
  readonly parts: readonly ("key" | "value")[];
  /** How long to wait for the registry; may be Infinity. */
  readonly waitMs: number;
}

/**
 * Decodes for a queue's worker, which may accept only what it has decoded. A job that is given back has used up a
 * delivery, so the worker waits for a registry that is down, if possible before it takes any job.
 */
export class JobDecoder implements SliceDecoder<ConsumedRecord> {
  readonly #options: JobDecoderOptions;
  readonly #io: ToolIo;

  constructor(options: JobDecoderOptions, io: ToolIo) {
    this.#options = options;
    this.#io = io;
  }

  /** Waits while the group's next jobs need a registry that is down. Jobs without a schema do not. */
  async awaitRegistry(client: KafkaClient, groupId: string, topics: readonly string[]): Promise<void> {
    const probe = this.#options.registry?.byId(1).catch(ignoreNotFound);
    if (probe === undefined || (await probe.then(() => true, ignoreOperational))) return;
    // The consumer reports what is wrong with the group or its partitions.
    const starts = (await new ShareGroupAdmin(client).offsetsOrErrors(groupId).catch(ignoreOperational)) ?? [];
    for (const { topic, partition, startOffset: offset } of starts) {
      if (offset < 0 || !topics.includes(topic)) continue;
      const fetched = await recordsAt(client, { topic, partition, offset }).catch(ignoreOperational);
      const slices = decodedSlices(this, fetched?.records ?? [], () => this.#io.interrupt.aborted);
      // Decoding is what waits for the registry. The results are not needed yet.
      while ((await slices.next()).done !== true);
    }
  }

  /** Rejects with ERR_SCHEMA_REGISTRY if the registry stays down for `waitMs`. */
  async decode(records: readonly ConsumedRecord[], budget: SliceBudget): Promise<number> {
    const { decoder, parts, waitMs } = this.#options;
    const { host, err, interrupt } = this.#io;
    const printed = records.flatMap((record) => parts.flatMap((part) => record[part] ?? []));
    const untilMs = host.clock.monotonicMs() + waitMs;
    for (let attempt = 1; ; attempt++) {
      const count = await decoder.decode(records, budget);
      const outage = this.#problemOf(printed.find((bytes) => decoder.awaitsRegistry(bytes)) ?? null);
      if (outage === undefined || interrupt.aborted) return count;
      const leftMs = untilMs - host.clock.monotonicMs();
      if (leftMs <= 0)
        throw new OperationalError("ERR_SCHEMA_REGISTRY", `the remaining jobs were not accepted: ${outage}`);
      if (attempt === 1) err(`waiting for the schema registry: ${outage}`);
      await sleep(host.timers, Math.min(RETRY_MS, leftMs), interrupt);
    }
  }

  forget(records: readonly ConsumedRecord[]): void {
    this.#options.decoder.forget(records);
  }

  /** Throws ERR_FORMAT if a printed part has a schema or a format, and was not decoded. */
  requireDecoded(record: ConsumedRecord): void {
    for (const part of this.#options.parts) {
      const bytes = record[part];
      const hasFormat = "format" in (this.#options.decoder.get(bytes) ?? {});
      const mayBeNumber = !hasFormat && bytes?.length === LONG_BYTES && !this.#options.decoder.awaitsRegistry(bytes);
      const problem = this.#problemOf(bytes);
      if (problem !== undefined && !mayBeNumber)
        throw new OperationalError(
          "ERR_FORMAT",
          `the job at ${placeText(record)} was not accepted, because its ${part} cannot be decoded (${problem}). ` +
            `Check ${hasFormat ? `--${part}-format` : "--registry"}, or take the job as it is with --raw`,
        );
    }
  }

  #problemOf(bytes: Buffer | null): string | undefined {
    const decoded = this.#options.decoder.get(bytes);
    return decoded !== undefined && "problem" in decoded ? decoded.problem : undefined;
  }
}
