import { Secret } from "../../lib/config/key.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import type { Disk } from "../disk.ts";
import { STORE_BYTES_MAX, type StoreSource } from "./stores.ts";

/** OpenSSL trusts only these entries of a directory. */
const HASHED_NAME = /^[\da-f]{8}\.\d+$/;

/**
 * The trust store that librdkafka's ssl.ca.location names: a file, a directory, or none for "probe", which means the
 * default authorities. Throws ERR_TLS_STORE.
 */
export async function authoritySource(disk: Disk, setting: string, path = ""): Promise<StoreSource[]> {
  if (path === "" || path === "probe") return [];
  const entries = await disk.readDirectory(path).catch(ignoreOperational);
  if (entries === undefined) return [{ setting, path }];
  const refusal = (problem: string): OperationalError =>
    new OperationalError("ERR_TLS_STORE", `${setting} (${path}): the directory has ${problem}`);
  let pem = "";
  for (const { name } of entries.filter((entry) => HASHED_NAME.test(entry.name))) {
    // A link often outlives its certificate.
    const bytes = await disk.readFile(`${path}/${name}`, STORE_BYTES_MAX).catch(ignoreOperational);
    if (bytes !== undefined) pem += `${bytes.toString("latin1")}\n`;
    if (pem.length > STORE_BYTES_MAX)
      throw refusal(`more than ${STORE_BYTES_MAX} bytes of certificates: name one file`);
  }
  if (pem === "") throw refusal('no readable certificate under its hash: run "openssl rehash" on it, or name one file');
  return [{ setting: `${setting} (${path})`, pem: new Secret(pem) }];
}
