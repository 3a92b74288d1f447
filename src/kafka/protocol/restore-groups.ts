/** The groups in which `odradek restore` keeps its notes. Nothing consumes in them. */

/** Holds the configs of topics that were there before the restore. */
export function configsGroupOf(backup: { readonly id: string }): string {
  return `odradek-restore-${backup.id}`;
}

/** Holds the ends of the restored partitions. */
export function endsGroupOf(backup: { readonly id: string }): string {
  return `odradek-restore-${backup.id}-ends`;
}

export function isRestoreGroup(group: string): boolean {
  return /^odradek-restore-[\da-f]{32}(-ends)?$/.test(group);
}

export function isEndsGroup(group: string): boolean {
  return isRestoreGroup(group) && group.endsWith("-ends");
}
