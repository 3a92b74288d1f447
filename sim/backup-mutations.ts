export const BACKUP_MUTATIONS = [
  {
    name: "a backup drops the groups that it could not read",
    file: "backup/save/offsets.ts",
    find: "copy.groups.filter(({ group }) => !read.has(group))",
    replace: "[]",
    by: "backups",
  },
  {
    name: "a backup stores offsets before the records",
    file: "backup/save/offsets.ts",
    find: "now.offset > offset ?",
    replace: "false ?",
    by: "backups",
  },
  {
    name: "a backup ignores records behind an open transaction",
    file: "backup/save/open-transactions.ts",
    find: "return one.end < one.highWatermark;",
    replace: "return code !== ErrorCode.NONE;",
    by: "backups",
  },
  {
    name: "a backup prunes a file of which the cluster has deleted only a part",
    file: "backup/prune/expiry.ts",
    find: "files[index + 1]?.offset ?? next",
    replace: "files[index]?.offset ?? next",
    by: "backups",
  },
] as const;
