import { stat } from "node:fs/promises";
import { ignoreOperational } from "../../../lib/error.ts";
import type { FileIdentity } from "../../file-identity.ts";
import { readBootId } from "../boot.ts";

export const realFileIdentity: FileIdentity = async (path) => {
  const bootId = await readBootId();
  const file = await stat(path, { bigint: true }).catch(ignoreOperational);
  return bootId === undefined || file === undefined ? undefined : `${bootId}:${file.dev}:${file.ino}`;
};
