import { USER_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import { errorCode, isOperational, toError, UsageError } from "../../lib/error.ts";
import { decodeText } from "../../lib/text/text-file.ts";

/** What a shell gives for <(command). A command may read its client file several times, but a pipe delivers it once. */
const PIPE_PATH = /^\/(?:dev|proc\/self)\/fd\/\d+$/;
const pipes = new Map<string, Buffer>();

/** A file that an option names. */
export interface UserFile {
  readonly option: string;
  readonly path: string;
}

/** Throws ERR_USAGE if the file can't be read or is larger than `bytesMax`. */
export async function readUserFile(disk: Disk, { option, path }: UserFile, bytesMax: number): Promise<Buffer> {
  try {
    const bytes = pipes.get(path) ?? (await disk.readFile(path, bytesMax));
    if (PIPE_PATH.test(path)) pipes.set(path, bytes);
    return bytes;
  } catch (error) {
    if (!isOperational(error)) throw error;
    const code = errorCode(error) ?? "EIO";
    const problem = code === "ENOENT" ? `${path} does not exist` : `${path} can't be read (${code})`;
    throw new UsageError(`${option}: ${code === "EFBIG" ? toError(error).message : problem}`);
  }
}

/** Reads a text file that a user wrote. Throws like `readUserFile`, or ERR_FILE if it is not UTF-8. */
export async function readUserText(disk: Disk, file: UserFile): Promise<string> {
  return decodeText(await readUserFile(disk, file, USER_FILE_BYTES_MAX), file.path);
}
