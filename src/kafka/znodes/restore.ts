import { decodeJson, encodeJson } from "./json.ts";
import { paths } from "./paths.ts";

/** What the last `odradek restore --keep-offsets` has left for its next run. Brokers do not read it. */
export interface RestoreRecord {
  /** The same in every run that selects the same records of the same backup. */
  readonly selection: string;
  /** The random ID of the run whose logs belong to this metadata. */
  readonly run: string;
  /** The ZooKeeper epoch that the run began. */
  readonly epoch: number;
}

export function encodeRestore({ selection, run, epoch }: RestoreRecord): Buffer {
  return encodeJson({ version: 1, selection, run, epoch });
}

/** Throws ERR_ZNODE. */
export function decodeRestore(data: Buffer | null): RestoreRecord {
  const json = decodeJson(paths.restore, data);
  return { selection: json.text("selection"), run: json.text("run"), epoch: json.int("epoch") };
}
