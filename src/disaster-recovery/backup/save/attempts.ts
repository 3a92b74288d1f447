import { adminOf, type Admin } from "../../../admin/admin.ts";
import { errorCode, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { DamagedFile } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";

/** A backup goes on after a request fails, so these return the failure as a value. */

export function orFailure<T>(request: Promise<T>): Promise<T | Error> {
  return request.catch((error: unknown) => {
    if (!isOperational(error) || error instanceof DamagedFile) throw error;
    return toError(error);
  });
}

/**
 * The same words for each refusal that lasts, and undefined for other failures. Apache's own message names the connection,
 * so it would make every run's manifest differ from the last.
 */
export function refusalText(error: Error): string | undefined {
  const code = errorCode(error);
  if (code === "CLUSTER_AUTHORIZATION_FAILED") return `the broker returned ${code}`;
  const isUnsupported = code === "ERR_UNSUPPORTED_VERSION" || code === "UNSUPPORTED_VERSION";
  return isUnsupported ? "the brokers do not support the request" : undefined;
}

const USUAL_REFUSALS: ReadonlySet<string | undefined> = new Set(["SECURITY_DISABLED", "ERR_UNSUPPORTED_VERSION"]);

/**
 * For a request that a broker holds while ZooKeeper is down, and with it all later ones on that connection. It gets
 * connections of its own, and one timeout however many brokers there are.
 */
export async function readApart<T extends object>(
  { admin, options: { timeoutMs } }: Transfer,
  read: (admin: Admin) => Promise<T>,
): Promise<T | Error> {
  // Leaves time to ask a second broker.
  const client = admin.client.fork(Math.ceil(timeoutMs / 2));
  let isIdle = false;
  try {
    const result = await client.whileReceiving(timeoutMs, orFailure(read(adminOf(client, timeoutMs))));
    isIdle = result instanceof Error ? USUAL_REFUSALS.has(errorCode(result)) : result !== undefined;
    return (
      result ??
      new OperationalError(
        "REQUEST_TIMED_OUT",
        `no response in ${timeoutMs} ms; check that the brokers reach ZooKeeper`,
      )
    );
  } finally {
    await (isIdle ? admin.client.keepFork(client) : client.close());
  }
}
