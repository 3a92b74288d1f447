import { errorCode, OperationalError } from "../../lib/error.ts";

export function kerberosError(message: string): OperationalError {
  return new OperationalError("ERR_KERBEROS", message);
}

export function kerberosUnavailable(message: string): OperationalError {
  return new OperationalError("ERR_KERBEROS_UNAVAILABLE", message);
}

export function isKerberosUnavailable(error: unknown): boolean {
  return errorCode(error) === "ERR_KERBEROS_UNAVAILABLE";
}

export function isKerberosError(error: unknown): error is OperationalError {
  return errorCode(error) === "ERR_KERBEROS" || isKerberosUnavailable(error);
}

/** A server does not tell a client why it refuses a ticket. */
export const REFUSED_TICKET_ADVICE =
  "its log has the cause, which is usually a wrong clock, an outdated keytab, or a host name that is not its principal's";
