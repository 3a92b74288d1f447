import { adminOf, type Admin } from "../../admin/admin.ts";
import { isOperational, OperationalError, toError } from "../../lib/error.ts";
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
 * For a request that a broker holds while ZooKeeper is down, and with it all later ones on that connection. It gets
 * connections of its own, and one timeout however many brokers there are.
 */
export async function readApart<T extends object>(
  { admin, options: { timeoutMs } }: Transfer,
  read: (admin: Admin) => Promise<T>,
): Promise<T | Error> {
  // Leaves time to ask a second broker.
  const client = admin.client.fork(Math.ceil(timeoutMs / 2));
  try {
    return (
      (await client.whileReceiving(timeoutMs, orFailure(read(adminOf(client, timeoutMs))))) ??
      new OperationalError(
        "REQUEST_TIMED_OUT",
        `no response in ${timeoutMs} ms; check that the brokers reach ZooKeeper`,
      )
    );
  } finally {
    await client.close();
  }
}
