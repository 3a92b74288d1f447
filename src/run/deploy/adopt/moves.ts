import { posix } from "node:path";
import { sizeText } from "../../../lib/text/wording.ts";
import { isFitPath } from "../cluster-file/schema.ts";
import { logDirsOf, settingIn, type FoundDirectory, type FoundServer } from "./found.ts";

/** Decides where the directories go that deploy can't use in their present place. */

export const INSTALLATION = "the installation directory";

export interface UsedPath {
  readonly key: typeof INSTALLATION | "log.dirs" | "dataDir" | "dataLogDir";
  readonly path: string;
  /** Where it goes if it must move. It is the same on every server, so they can be prepared one at a time. */
  readonly target: string;
}

export interface Move {
  readonly from: FoundDirectory;
  readonly to: FoundDirectory;
}

export interface Relocation {
  readonly moves: readonly Move[];
  /** Every path in use, and what it is after the moves. */
  readonly paths: readonly (UsedPath & { readonly after: string })[];
}

export function usedPaths(server: FoundServer): UsedPath[] {
  const used = (key: UsedPath["key"], path: string | undefined, target: string): UsedPath[] =>
    path === undefined ? [] : [{ key, path: posix.isAbsolute(path) ? posix.resolve(path) : path, target }];
  const logDirs = server.broker?.launch.settings === undefined ? [] : logDirsOf(server);
  return [
    ...used(INSTALLATION, server.install, "/opt/kafka"),
    ...logDirs.flatMap((path, index) => used("log.dirs", path, `/var/lib/kafka-data${index === 0 ? "" : index + 1}`)),
    ...used("dataDir", settingIn(server.member, "dataDir"), "/var/lib/zookeeper-data"),
    ...used("dataLogDir", settingIn(server.member, "dataLogDir"), "/var/lib/zookeeper-log"),
  ];
}

export function mustMove(path: string): boolean {
  return !isFitPath(path) || isWithin("/var/tmp", path);
}

export function isWithin(outer: string, inner: string): boolean {
  return `${inner}/`.startsWith(`${outer}/`);
}

export function directoryAt({ directories }: FoundServer, path: string): FoundDirectory {
  const unseen = { path, real: path, exists: false, entries: [], space: undefined, hasMount: false, bytes: undefined };
  return directories.find((one) => one.path === path) ?? unseen;
}

/** A directory inside another one moves with it. For a link to a good place, only the setting changes. */
export function relocationOf(server: FoundServer): Relocation {
  const used = usedPaths(server);
  // Programs in /var/tmp get only a remark, because deploy can install there.
  const stays = ({ key, path }: UsedPath): boolean => (key === INSTALLATION ? isFitPath(path) : !mustMove(path));
  const outermostFirst = used
    .filter((one) => !stays(one))
    .map(({ path, target }) => ({ from: directoryAt(server, path), to: directoryAt(server, target) }))
    .filter(({ from }) => mustMove(from.real))
    .toSorted((a, b) => a.from.real.length - b.from.real.length);
  const carrierOf = (real: string): Move | undefined => outermostFirst.find(({ from }) => isWithin(from.real, real));
  const after = (path: string): string => {
    const { real } = directoryAt(server, path);
    const move = carrierOf(real);
    return move === undefined ? real : move.to.path + real.slice(move.from.real.length);
  };
  return {
    moves: outermostFirst.filter((move) => carrierOf(move.from.real) === move),
    paths: used.map((one) => ({ ...one, after: stays(one) ? one.path : after(one.path) })),
  };
}

export function pathsAfter({ paths }: Relocation, key: UsedPath["key"]): string[] {
  return paths.filter((one) => one.key === key).map(({ after }) => after);
}

export function changesDisk({ from, to }: Move): boolean {
  return from.space?.device !== to.space?.device;
}

const SHARED_DIRECTORY = /^\/(?:[^/]*|home\/[^/]+|var\/(?:lib|tmp)|usr\/(?:local|share|lib|local\/(?:share|lib|src)))$/;
/** The data grows until the commands are run, and the system needs room too. */
const FREE_SHARE_MAX = 0.5;
const OWN_ENTRIES = ["meta.properties", "version-2", "libs", "dist"];

/** Why no command can be given for this move, if that is so. */
export function riskOf(move: Move, { moves }: Relocation): string | undefined {
  const { from, to } = move;
  if (SHARED_DIRECTORY.test(from.real)) return "other programs use it too";
  if (!from.entries.some((name) => OWN_ENTRIES.includes(name))) return "the service's files were not found in it";
  if (from.hasMount) return "a disk is mounted there";
  if (from.outwardLink !== undefined) return `the relative link ${from.outwardLink} leads out of it`;
  if (to.exists) return `${to.path} exists`;
  if (!changesDisk(move)) return undefined;
  if (from.bytes === undefined) return "its size is unknown";
  const copies = moves.filter((other) => changesDisk(other) && other.to.space?.device === to.space?.device);
  const neededBytes = copies.reduce((sum, copy) => sum + (copy.from.bytes ?? 0), 0);
  const freeBytes = to.space?.freeBytes ?? 0;
  if (neededBytes <= FREE_SHARE_MAX * freeBytes) return undefined;
  return `the disk of ${to.path} has ${sizeText(freeBytes)} free, and would get ${sizeText(neededBytes)}, which is more than half`;
}
