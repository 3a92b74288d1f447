import { errorCode, OperationalError } from "../../lib/error.ts";

export function kerberosError(message: string): OperationalError {
  return new OperationalError("ERR_KERBEROS", message);
}

export function kerberosUnavailable(message: string): OperationalError {
  return new OperationalError("ERR_KERBEROS_UNAVAILABLE", message);
}

/** A login lacks its KDC, so the server at which it was to log in is not at fault. */
export class KdcUnreachable extends OperationalError {
  constructor(message: string) {
    super("ERR_KERBEROS_UNAVAILABLE", message);
  }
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

/** Ends the message of each failure to reach the KDC. */
export const KDC_ADVICE = "check that the KDC in krb5.conf is running and can be reached";

/** The action for a server that can't be reached because of `KdcUnreachable`. */
export const KDC_ACTION = "Start the KDC, or correct its address in krb5.conf";
