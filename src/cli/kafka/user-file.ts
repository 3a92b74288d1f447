import type { Disk } from "../../host/disk.ts";
import { errorCode } from "../../lib/error.ts";
import { usage } from "./script.ts";

/** A file that an option names. */
export interface UserFile {
  readonly option: string;
  readonly path: string;
}

const TEXT_BYTES_MAX = 64 * 1024 * 1024;

/** Throws ERR_USAGE if the file can't be read or is larger than `bytesMax`. */
export async function readUserFile(disk: Disk, { option, path }: UserFile, bytesMax: number): Promise<Buffer> {
  try {
    const size = (await disk.stat(path))?.size ?? 0;
    if (size > bytesMax) throw usage(`${option}: ${path} has ${size} bytes, and the limit is ${bytesMax}`);
    return await disk.readFile(path);
  } catch (error) {
    const code = errorCode(error);
    if (code === undefined || code === "ERR_USAGE") throw error;
    throw usage(`${option}: ${path} ${code === "ENOENT" ? "does not exist" : `can't be read (${code})`}`);
  }
}

/** Reads a text file that a user wrote. Throws like `readUserFile`. */
export async function readUserText(disk: Disk, file: UserFile): Promise<string> {
  return new TextDecoder().decode(await readUserFile(disk, file, TEXT_BYTES_MAX));
}
