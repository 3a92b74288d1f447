import process from "node:process";
import { OperationalError, UsageError } from "../../lib/error.ts";

export const NO_TERMINAL = "there is no terminal to ask on";

export function canAsk(): boolean {
  return process.stdin.isTTY && process.stderr.isTTY;
}

/** Throws ERR_USAGE if there is nobody to ask, and ERR_CANCELLED unless the answer is yes. */
export async function requireConsent(
  message: string,
  { yes }: { readonly yes?: boolean },
  flag = "--yes",
): Promise<void> {
  if (yes === true) return;
  if (!canAsk()) throw new UsageError(`${NO_TERMINAL}, so nothing was changed: confirm with ${flag}`);
  const { confirm } = await import("@clack/prompts");
  if ((await confirm({ message, initialValue: false, output: process.stderr })) !== true)
    throw new OperationalError("ERR_CANCELLED", "cancelled: nothing was changed");
}
