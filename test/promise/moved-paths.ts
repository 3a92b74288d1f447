import { existsSync } from "node:fs";
import { dirname, join, relative } from "node:path";

/** Where the source of earlier releases is today. The first match applies. */
const MOVES: readonly (readonly [released: string, today: string])[] = [
  ["src/backup/rules/", "src/disaster-recovery/rules/"],
  ["src/backup/", "src/disaster-recovery/backup/"],
  ["src/restore/", "src/disaster-recovery/restore/"],
  ["src/recover/", "src/disaster-recovery/recover/"],
  ["src/standby/", "src/disaster-recovery/standby/"],
  ["src/node/", "src/run/node/"],
  ["src/container/", "src/run/container/"],
  ["src/deploy/", "src/run/deploy/"],
  ["src/cluster/", "src/run/local-cluster/"],
  ["src/marks/", "src/kafka/marks/"],
  ["src/lib/jaas.ts", "src/lib/java/jaas.ts"],
];

/** Today's path of a release's file. */
export function todaysPath(path: string): string {
  const move = MOVES.find(([released]) => path.startsWith(released));
  return move === undefined ? path : path.replace(move[0], move[1]);
}

/** The path that one of today's files has in the checkout of a release. */
export function pathIn(root: string, path: string): string {
  const move = MOVES.find(([, today]) => path.startsWith(today));
  return move === undefined || existsSync(join(root, path)) ? path : path.replace(move[1], move[0]);
}

/** The code of a release's file, with imports that find today's source from the file's released path. */
export function withTodaysImports(path: string, code: string): string {
  const folder = dirname(path);
  return code.replaceAll(/(?<= from ")\.[^"]+/g, (from) => `./${relative(folder, todaysPath(join(folder, from)))}`);
}
