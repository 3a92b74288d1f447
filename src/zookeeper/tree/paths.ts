/** Znode paths. Sources: PathUtils.validatePath, DataTree, Quotas. */

export const ROOT_PATH = "/";
export const SYSTEM_PATH = "/zookeeper";
export const QUOTA_PATH = "/zookeeper/quota";
export const CONFIG_PATH = "/zookeeper/config";

/** Created with the tree; cannot be deleted. */
const RESERVED: ReadonlySet<string> = new Set([ROOT_PATH, SYSTEM_PATH, QUOTA_PATH, CONFIG_PATH]);

export function isReservedPath(path: string): boolean {
  return RESERVED.has(path);
}

/**
 * Matches what is illegal in a path: control characters, surrogates, the private use area and U+FFF0 to U+FFFF (by
 * UTF-16 unit), and empty, `.` or `..` elements.
 */
// oxlint-disable-next-line no-control-regex -- the pattern must match control characters
const ILLEGAL = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]|\/\.{0,2}(?:\/|$)/;

export function isValidPath(path: string): boolean {
  return path === ROOT_PATH || (path.startsWith("/") && !ILLEGAL.test(path));
}

/** The path before the last `/`, or the root. */
export function parentPath(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? ROOT_PATH : path.slice(0, slash);
}

/** The number of levels below the root. */
export function depthOf(path: string): number {
  let depth = 0;
  for (let slash = path.indexOf("/"); slash >= 0; slash = path.indexOf("/", slash + 1)) depth += 1;
  return path === ROOT_PATH ? 0 : depth;
}

/** The ancestors of a path that are at most `depthMax` levels below the root, the nearest first and the root last. */
export function ancestorsOf(path: string, depthMax: number): string[] {
  const ancestors = path === ROOT_PATH ? [] : [ROOT_PATH];
  for (let end = path.indexOf("/", 1); end > 0 && ancestors.length <= depthMax; end = path.indexOf("/", end + 1))
    ancestors.push(path.slice(0, end));
  return ancestors.toReversed();
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export function childPath(parent: string, name: string): string {
  return parent === ROOT_PATH ? `/${name}` : `${parent}/${name}`;
}

/** The suffix of a sequential znode: Java's `%010d` of the parent's creation count, a 32-bit int that wraps. */
export function sequenceSuffix(creations: number): string {
  return creations < 0 ? `-${String(-creations).padStart(9, "0")}` : String(creations).padStart(10, "0");
}
