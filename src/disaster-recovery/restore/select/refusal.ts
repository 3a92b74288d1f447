import { OperationalError } from "../../../lib/error.ts";
import type { OperationalCode } from "../../../lib/error-codes.ts";
import { joined } from "../../../lib/text/printable.ts";

/** For a restore that stops before its first change. */
export function refusal(reason: string, details: readonly string[] = [], code: OperationalCode = "ERR_RESTORE"): Error {
  return new OperationalError(code, joined([`nothing was restored, because ${reason}`, ...details], "\n  "));
}

export function backupRefusal(reason: string, details: readonly string[] = []): Error {
  return refusal(reason, details, "ERR_BACKUP");
}
