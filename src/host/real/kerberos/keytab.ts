import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import process from "node:process";
import { plainMessage, toError } from "../../../lib/error.ts";
import type { KerberosService } from "../../kerberos.ts";
import { kerberosError } from "../../kerberos/errors.ts";
import { KEY_NOT_IN_KEYTAB, KEYTAB_END, LibraryError, NO_KEYTAB_ADVICE } from "./failures.ts";
import { stringAt, type Calls, type Pointer } from "./library.ts";

const KEYTAB_MAGIC = 5;
/** `krb5_keytab_entry` */
const Entry = { bytes: 48, principal: 8, version: 20, keyType: 28 };

export interface OwnKeys {
  /** The name of a keytab in memory, which lasts until the job ends. */
  readonly name: string;
  readonly keytab: Pointer;
  /** Whether the library may choose another of these keys from the file itself. */
  readonly isAmbiguous: boolean;
}

export function openKeytab(calls: Calls, path: string | undefined): Pointer {
  if (path === undefined) return calls.krb5Object("openDefaultKeytab", "closeKeytab");
  checkFile(path);
  return calls.krb5Object("openKeytab", "closeKeytab", `FILE:${path}`);
}

/**
 * Copies a principal's keys out of its keytab. As in Java and Active Directory, the case of a name does not matter. Of two
 * entries with the same version, the later one counts.
 */
export function ownKeys(calls: Calls, service: KerberosService): OwnKeys {
  const principal = calls.krb5Object("parsePrincipal", "freePrincipal", service.principal);
  const wanted = principalText(calls, principal);
  const entries = entriesOf(calls, openKeytab(calls, service.keytab))
    .map((entry) => ({ entry, owner: principalText(calls, entry.readBigUInt64LE(Entry.principal)) }))
    .filter(({ owner }) => owner.toLowerCase() === wanted.toLowerCase());
  if (entries.length === 0) throw new LibraryError(KEY_NOT_IN_KEYTAB, `the keytab has no key for ${wanted}`);
  const name = `MEMORY:${randomUUID()}`;
  const keytab = calls.krb5Object("openKeytab", "closeKeytab", name);
  for (const { entry } of entries) {
    const renamed = Buffer.from(entry);
    renamed.writeBigUInt64LE(principal ?? 0n, Entry.principal);
    calls.krb5("addKey", keytab, renamed);
  }
  const kinds = new Set(
    entries.map(({ entry }) => `${entry.readUInt32LE(Entry.version)} ${entry.readInt32LE(Entry.keyType)}`),
  );
  return { name, keytab, isAmbiguous: kinds.size < entries.length || entries.some(({ owner }) => owner !== wanted) };
}

function entriesOf(calls: Calls, keytab: Pointer): Buffer[] {
  const cursor = Buffer.alloc(BigUint64Array.BYTES_PER_ELEMENT);
  const entries: Buffer[] = [];
  calls.krb5("beginKeys", keytab, cursor);
  try {
    for (;;) {
      const entry = Buffer.alloc(Entry.bytes);
      calls.krb5("nextKey", keytab, entry, cursor);
      calls.releaseLater("freeKey", entry);
      entries.push(entry);
    }
  } catch (error) {
    // The keys before a damaged entry are still good.
    if (error instanceof LibraryError && (error.status === KEYTAB_END || entries.length > 0)) return entries;
    throw error;
  } finally {
    calls.krb5("endKeys", keytab, cursor);
  }
}

function principalText(calls: Calls, principal: Pointer): string {
  return stringAt(calls.krb5Object("principalText", "freePrincipalText", principal));
}

/** The library reports a keytab that it can't read as one without keys, and another kind of file as a wrong password. */
function checkFile(path: string): void {
  const magic = Buffer.alloc(1);
  try {
    const file = openSync(path, "r");
    try {
      readSync(file, magic);
    } finally {
      closeSync(file);
    }
  } catch (error) {
    throw kerberosError(
      `cannot read the keytab ${path} as user ${process.getuid?.()}: ${plainMessage(toError(error))}`,
    );
  }
  if (magic[0] !== KEYTAB_MAGIC) throw kerberosError(`cannot use the keytab ${path}: ${NO_KEYTAB_ADVICE}`);
}
