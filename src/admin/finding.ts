import type { Address } from "../lib/network/address.ts";

/** A problem keeps something from working or will lose data. A warning is a risk. */
export type Severity = "problem" | "warning";

export interface Finding {
  readonly severity: Severity;
  /** A stable name of the finding's kind, for programs. */
  readonly code: string;
  readonly message: string;
  /** Empty if the message says what to do. */
  readonly fix: string;
  /** Shell commands that are part of the fix. */
  readonly commands: readonly string[];
}

export interface CheckResult {
  readonly name: string;
  readonly title: string;
  /** Why the check could not be made. */
  readonly skipped: string | undefined;
  /** Problems first. */
  readonly findings: readonly Finding[];
  /** What a check that was made could not see. */
  readonly notes?: readonly string[];
}

const finding =
  (severity: Severity) =>
  (code: string, message: string, fix: string, ...commands: string[]): Finding => ({
    severity,
    code,
    message,
    fix,
    commands,
  });

export const problem: ReturnType<typeof finding> = finding("problem");
export const warning: ReturnType<typeof finding> = finding("warning");

/** For what an expired certificate has caused. */
export const RENEW_FIRST = 'Renew the expired certificate first. "Encryption and certificates" says how.';

/** What to do about a port that cannot be reached. `ifRefused` is for a machine that responds. */
export function portFix({ host, port }: Address, code: string, ifRefused: string): string {
  if (code === "ECONNREFUSED") return ifRefused;
  if (code === "ENOTFOUND" || code === "EAI_AGAIN")
    return `Correct the name ${host}, or add it to DNS or to /etc/hosts on every server and client.`;
  if (code === "ERR_SSH_TUNNEL") return FORWARDING_FIX;
  if (code === "ERR_SSH" || code === "ERR_REMOTE")
    return "Make ssh and sudo work on the servers, or run this on one of them.";
  if (code.startsWith("ERR_KERBEROS"))
    return "Check the KDC, and the ticket or keytab of this command. If the server names its krb5.conf in KAFKA_OPTS, set that here too.";
  if (/^ERR_TLS_|AUTHENTICATION|SASL/.test(code))
    return "Check the client's properties in --command-config, and the server's certificate and log.";
  if (code.startsWith("ERR_"))
    return `Correct the address, or stop the program that holds the port. On ${host}, "ss -ltnp sport = :${port}" names it.`;
  return `Check that ${host} is the right address and is up, and allow TCP port ${port} in its firewall and security group.`;
}

export const FORWARDING_FIX =
  'Set "AllowTcpForwarding local" for this user in sshd_config, and remove no-port-forwarding from its key.';

/** What to do about a port that accepts connections and never responds. */
export function hungFix({ host, port }: Address): string {
  return (
    `On ${host}, "ss -ltnp sport = :${port}" names the process, and "ps -L -o stat,wchan -p PID" shows whether it ` +
    'waits for a disk (D) or is suspended (T). Check the disks and the memory with "dmesg" and "iostat -x 1". ' +
    "Restart it, unless its log shows that it is still starting."
  );
}
