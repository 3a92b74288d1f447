import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { FetchedBytes, FetchedPart, FetchedRecords } from "../fetch/fetched-batches.ts";
import type { Assignor } from "./assignors.ts";

export interface TopicSelection {
  /** Topic names, or a pattern that must match the whole name. */
  readonly topics: readonly string[] | RegExp;
  /** Whether a pattern also matches internal topics. */
  readonly internal?: boolean;
}

export interface GroupSource extends TopicSelection {
  readonly kind: "group";
  readonly groupId: string;
  readonly instanceId?: string | undefined;
  readonly sessionTimeoutMs: number;
  readonly heartbeatMs: number;
  /** The consumer leaves the group if it does not poll for this long. Also used as the rebalance timeout. */
  readonly pollIntervalMsMax: number;
  readonly assignors?: readonly Assignor[];
  /** Undefined disables auto-commit. */
  readonly autoCommitMs?: number | undefined;
}

export type ConsumerSource =
  | {
      readonly kind: "partitions";
      readonly partitions: readonly (TopicPartition & { readonly offset?: number | "earliest" | "latest" })[];
    }
  | ({ readonly kind: "topics" } & TopicSelection)
  | GroupSource;

export interface ConsumerOptions {
  readonly source: ConsumerSource;
  /** Where to start if there is no offset or it is out of range. With "none", `poll` rejects. */
  readonly reset: "earliest" | "latest" | "none";
  /** Skips aborted records, stops at open transactions, and waits for offsets that a transaction is committing. */
  readonly readCommitted: boolean;
  /** Without `readCommitted`: marks the records whose transaction is aborted or undecided. */
  readonly marksTransactions?: boolean | undefined;
  /** With `readCommitted`: told of each fetch that has found only the offsets behind an open transaction. */
  readonly onHeldBack?: (hidden: TopicPartition & { readonly from: number; readonly to: number }) => void;
  readonly fetchBytesMin: number;
  readonly fetchBytesMax: number;
  readonly fetchWaitMs: number;
  readonly partitionBytesMax: number;
  /** How long a fetch may take beyond `fetchWaitMs`. Defaults to 30 s. */
  readonly requestTimeoutMs?: number;
  /** The metadata refresh interval. */
  readonly metadataMaxAgeMs: number;
  /** Whether metadata requests may auto-create topics. */
  readonly createTopics?: boolean;
  /** Start offsets by `topic-partition`. A group ignores them. */
  readonly starts?: ReadonlyMap<string, number>;
  /**
   * The offsets before which to stop, by `topic-partition`. Other partitions return no records. If records are removed
   * ahead of the consumer, `poll` rejects.
   */
  readonly ends?: ReadonlyMap<string, number>;
  /** Also commits the position of each partition whose records are all `consumed`, even if it had none, as Java does. */
  readonly commitsPositions?: boolean;
  /** Decodes one partition's fetched bytes. Defaults to `readFetched`. */
  readonly read?: (fetched: FetchedBytes, budgetBytes: number) => FetchedRecords & Partial<FetchedPart>;
  /** Called for errors that are retried. */
  readonly onRetriableError?: (error: Error) => void;
}
