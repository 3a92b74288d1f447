import process from "node:process";
import { ignoreOperational } from "../../../lib/error.ts";
import { isLookingUp } from "../sockets/lookup.ts";
import { exitAtOnce, hasSystemCalls } from "../system-calls.ts";

/* A DNS look-up cannot be canceled, and Node joins its thread at the exit. With a silent name server that takes 10 s or
 * more for each name. Only programs call these functions: a library must not change how its user's process exits. */

/** Keeps `process.exit` from waiting for look-ups, where the system calls are available. */
export function skipLookupsAtExit(): void {
  if (!hasSystemCalls) return;
  // Node calls this after all listeners of the exit event, which flush logs and remove files.
  const internals = process as unknown as { reallyExit: (code: number) => void };
  const reallyExit = internals.reallyExit.bind(process);
  internals.reallyExit = (code) => {
    try {
      if (isLookingUp()) exitAtOnce(code);
    } catch (error) {
      // The ordinary exit below is only slower.
      ignoreOperational(error);
    }
    reallyExit(code);
  };
}

/** For a command that has finished and set its exit code. A look-up that it gave up on would keep the event loop alive. */
export function exitIfLookingUp(): void {
  if (isLookingUp()) process.stdout.write("", () => process.stderr.write("", () => process.exit()));
}
