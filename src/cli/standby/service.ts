import { sleep } from "../../host/wait.ts";
import { isOperational, toError, UsageError } from "../../lib/error.ts";
import { findEnrolled, type Enrolling } from "../../disaster-recovery/standby/enrol.ts";
import { Link } from "../../disaster-recovery/standby/site.ts";
import type { TransferArguments } from "../backup/transfer.ts";
import { connectStandby, type StandbyIo } from "./sites.ts";

const RETRY_MS = 2000;

/** For `follow --service`, which starts at boot, perhaps long before the standby's brokers. It logs each new failure once. */
export async function hasTakenOver(enrolling: Enrolling, options: TransferArguments, io: StandbyIo): Promise<boolean> {
  const standby = new Link(connectStandby(options, io));
  let lastFailure: string | undefined;
  for (;;) {
    try {
      const record = await standby.use((site) => findEnrolled(enrolling, site));
      return record !== undefined && record.state !== "following";
    } catch (error) {
      if (!isOperational(error) || error instanceof UsageError) throw error;
      const { message } = toError(error);
      if (message !== lastFailure) io.err(`Waiting for the standby: ${message}`);
      lastFailure = message;
    }
    await sleep(io.host.timers, RETRY_MS);
  }
}
