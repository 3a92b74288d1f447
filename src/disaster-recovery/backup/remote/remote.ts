/** A folder in remote storage. A write may stop half-way, and leave a part of a file. Failures are ERR_BACKUP_REMOTE. */
export interface Remote {
  readonly path: string;
  subfolder(name: string): Remote;
  /** Empty if the folder does not exist. */
  list(): Promise<Listing>;
  /** Uploads all files of a local directory, in any order. */
  put(directory: string): Promise<void>;
  /** Downloads these files into a local directory, and leaves out those that do not exist. */
  get(names: readonly string[], directory: string): Promise<void>;
  remove(names: readonly string[]): Promise<void>;
}

/** The size of each file, by its name. A subfolder's name ends in a slash. */
export type Listing = ReadonlyMap<string, number>;

export interface RemoteOptions {
  readonly directory: string;
  readonly remote: Remote;
  readonly onBytes?: (done: number, total: number) => void;
}
