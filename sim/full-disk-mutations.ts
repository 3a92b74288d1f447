const file = "full-disk-scenarios";

/** The deliberate faults of the disk reserve, which are part of `MUTATIONS`. */
export const FULL_DISK_MUTATIONS = [
  {
    name: "a full disk is noticed only by the periodic measurement",
    file: "kafka/log/files/disk-reserve.ts",
    find: "writing(bytes: number): void {",
    replace: "writing(bytes: number): void { this.#unwrittenBytes += bytes; return;",
    by: { file, title: "when all disks fill, the ISRs stay whole and deleting" },
  },
  {
    name: "a follower with a full disk goes on appending",
    file: "kafka/replication/fetcher-core.ts",
    find: "const records = leadingMarkers(data.records);",
    replace: "const { records } = data;",
    by: { file, title: "a full follower leaves" },
  },
  {
    name: "a follower with a full disk stops copying internal topics",
    file: "kafka/replication/follower-room.ts",
    find: "&& !isInternalTopic(topic)",
    replace: "",
    by: { file, title: "a transaction ends" },
  },
  {
    name: "a write that found a full disk is not repeated",
    file: "host/retry-when-full.ts",
    find: "this.#freeOrThrow(error, path, this.#timesFreed);",
    replace: "return this.#freeOrThrow(error, path, this.#timesFreed);",
    by: { file, title: "when something else fills all disks while the servers run" },
  },
] as const;
