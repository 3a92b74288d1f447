import { diskError, type FileNode, type FileSystem, type Inode } from "./file-system.ts";

/** Node.js passes paths as `\\?\C:\…`, so NTFS takes device names such as `aux` and trailing dots, but not these. */
// oxlint-disable-next-line no-control-regex
const FORBIDDEN = /[<>:"|?*\\\u0000-\u001f]/;

/**
 * What NTFS refuses to one process of Node.js. libuv opens every file with FILE_SHARE_DELETE, so an open file can
 * itself be renamed or removed. Source: libuv's src/win/fs.c; [MS-FSA] 2.1.4.2 and 2.1.5.15.
 */
export class WindowsRules {
  readonly #files: FileSystem;
  readonly #handles = new Map<Inode, number>();
  /** A removed file keeps its name until its last handle is closed. */
  readonly #deletePending = new Map<string, FileNode>();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  opened(file: FileNode): void {
    this.#handles.set(file, (this.#handles.get(file) ?? 0) + 1);
  }

  closed(file: FileNode): void {
    const handles = (this.#handles.get(file) ?? 0) - 1;
    if (handles > 0) return void this.#handles.set(file, handles);
    this.#handles.delete(file);
    for (const [path, pending] of this.#deletePending) if (pending === file) this.#deletePending.delete(path);
  }

  /** The path with each existing name as it is stored, because lookups ignore case. Throws if it cannot be used. */
  resolve(path: string): string {
    if (FORBIDDEN.test(path)) throw diskError("ENOENT", path);
    let stored = "";
    let node: Inode | undefined = this.#files.root;
    for (const part of path.split("/").filter((each) => each !== "")) {
      const entries: ReadonlyMap<string, Inode> = node?.kind === "directory" ? node.entries : new Map();
      const name = entries.has(part) ? part : ([...entries.keys()].find((each) => isSameName(each, part)) ?? part);
      stored += `/${name}`;
      node = entries.get(name);
    }
    if (this.#deletePending.has(stored.toLowerCase())) throw diskError("EPERM", path);
    return stored;
  }

  /** The names that a listing of the directory still shows. */
  deletePendingIn(directory: string): string[] {
    return this.#deletePendingBelow(directory).filter((name) => !name.includes("/"));
  }

  checkRename(from: string, to: string): void {
    const [source, target] = [this.#files.find(from), this.#files.find(to)];
    if (source === undefined || source === target) return;
    if (target !== undefined && (target.kind === "directory" || this.#handles.has(target)))
      throw diskError("EPERM", to);
    if (source.kind === "directory" && this.#hasOpenFiles(from, source)) throw diskError("EPERM", from);
  }

  /** Call it before a file is removed. */
  removing(path: string): void {
    const node = this.#files.find(path);
    if (node?.kind === "file" && this.#handles.has(node)) this.#deletePending.set(path.toLowerCase(), node);
  }

  checkRemoveDirectory(path: string): void {
    const node = this.#files.find(path);
    if (node !== undefined && this.#hasOpenFiles(path, node)) throw diskError("ENOTEMPTY", path);
  }

  #hasOpenFiles(path: string, node: Inode): boolean {
    const isOpen = (each: Inode): boolean =>
      each.kind === "file" ? this.#handles.has(each) : [...each.entries.values()].some(isOpen);
    return isOpen(node) || this.#deletePendingBelow(path).length > 0;
  }

  #deletePendingBelow(directory: string): string[] {
    const prefix = `${directory.toLowerCase()}/`;
    return [...this.#deletePending.keys()].flatMap((path) =>
      path.startsWith(prefix) ? path.slice(prefix.length) : [],
    );
  }
}

function isSameName(one: string, other: string): boolean {
  return one.length === other.length && one.toLowerCase() === other.toLowerCase();
}
