export interface Obstacle {
  /** Who removes it: the printed commands, the operator, a line in the cluster file, or nobody, so that the cluster has to be copied. */
  readonly remedy: "commands" | "by-hand" | "in-file" | "none";
  readonly message: string;
  readonly fix: string;
  /** Whether a cluster file that is written now is still right once the obstacle is gone. */
  readonly allowsFile: boolean;
}

const obstacle =
  (remedy: Obstacle["remedy"]) =>
  (message: string, fix = ""): Obstacle => ({ remedy, message, fix, allowsFile: false });

export const byCommands: ReturnType<typeof obstacle> = obstacle("commands");
export const byHand: ReturnType<typeof obstacle> = obstacle("by-hand");
export const deadEnd: ReturnType<typeof obstacle> = obstacle("none");

export function allowingFile(one: Obstacle): Obstacle {
  return { ...one, allowsFile: true };
}

export function inFile(message: string, fix: string): Obstacle {
  return { remedy: "in-file", message, fix, allowsFile: true };
}

export const IN_PLACE =
  'Copy the cluster, as below. To keep these servers, follow "Migrating by hand" in docs/operate/migration.md instead.';
