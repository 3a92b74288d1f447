import type { Timer } from "../clock.ts";
import { Condition } from "../condition.ts";
import type { Host } from "../host.ts";
import type { TlsCredentials } from "../tls.ts";
import { expiryNotices, ownCertificates } from "./expiry.ts";

/** Names each port or connection that may have credentials. */
export type CredentialUses = () => Iterable<readonly [use: string, credentials: TlsCredentials | undefined]>;

const CHECK_MS = 10_000;

/**
 * Logs the certificates in use that expire soon, until the returned function is called. `refresh` runs before each later
 * check, for credentials that are otherwise reloaded only for a new connection.
 */
export function watchExpiry(
  host: Pick<Host, "clock" | "timers" | "log">,
  uses: CredentialUses,
  refresh?: () => Promise<unknown>,
): () => void {
  const expiring = new Condition(host, host.log.child("tls"), { lasting: true });
  let timer: Timer | undefined;
  let isStopped = false;
  const check = (): void => {
    if (isStopped) return;
    timer = host.timers.after(CHECK_MS, () => void Promise.resolve(refresh?.()).then(check));
    const wallMs = host.clock.wallMs();
    const held = [...uses()].flatMap(([use, credentials]) =>
      credentials ? ownCertificates(use, credentials, wallMs) : [],
    );
    const notices = expiryNotices(held);
    if (notices.length === 0) return expiring.end("TLS certificates have been renewed");
    const report = {
      message: notices.some(({ expired }) => expired)
        ? "A TLS certificate has expired"
        : "A TLS certificate expires soon",
      reason: notices.map(({ message }) => message).join(" "),
      action: [...new Set(notices.map(({ fix }) => fix))].join(" "),
    };
    expiring.holds(() => report, report.message);
  };
  check();
  return () => {
    isStopped = true;
    timer?.cancel();
    expiring.close();
  };
}
