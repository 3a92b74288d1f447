import { sleep } from "../../host/wait.ts";
import type { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { unlessAborted, type ToolIo } from "../io/tool-io.ts";

/** Ctrl-C also ends the program that writes the input, and the end of the input may be noticed before the signal. */
const SIGNAL_GRACE_MS = 10;

/**
 * Commits if the input is complete, every record is acknowledged and no signal has arrived. Otherwise aborts. Returns
 * whether the commit is confirmed, and prints why if it is not.
 */
export async function endTransaction(
  producer: TransactionalProducer,
  isInputComplete: boolean,
  { host, interrupt, err }: ToolIo,
): Promise<boolean> {
  const attempt = async (what: string, call: () => Promise<void>): Promise<boolean> => {
    try {
      await call();
      return true;
    } catch (error) {
      if (!isOperational(error)) throw error;
      err(`${what}: ${toError(error).message}`);
      return false;
    }
  };
  if (isInputComplete) {
    const grace = sleep(host.timers, SIGNAL_GRACE_MS, interrupt);
    await unlessAborted(Promise.all([producer.flush(), grace]), interrupt);
    if (!interrupt.aborted && producer.state === "open")
      return attempt("the commit was not confirmed", () => producer.commit());
  }
  if (await attempt("nothing was committed, but the abort was not confirmed", () => producer.abort()))
    err("aborted the transaction: nothing was committed");
  return false;
}
