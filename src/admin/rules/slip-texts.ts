import { UsageError } from "../../lib/error.ts";
import { SLIP_ADVICE } from "./slip-advice.ts";
import type { PlacedSlip } from "./slips.ts";

const FIELD_NAMES = {
  principal: "principal",
  name: "name",
  host: "host",
  operation: "operation",
  user: "user",
  clientId: "client ID",
} as const;

/** How the user of a command or a file asks for a prefix or a default. */
export type SlipHints = Readonly<Record<"prefix" | "user" | "clientId", string>>;

export const FLAG_HINTS: SlipHints = { prefix: "--prefix", user: "--default-user", clientId: "--default-client-id" };

export function slipText(slip: PlacedSlip, hints?: SlipHints): string {
  const { kind, field, written } = slip;
  const defaultHint = field === "user" ? hints?.user : hints?.clientId;
  const hint = kind === "prefix" ? hints?.prefix : kind === "default" ? defaultHint : undefined;
  const advice = SLIP_ADVICE[slip.kind](slip) + (hint === undefined ? "" : `, with ${hint}`);
  return `the ${FIELD_NAMES[field]} "${written}" matches ${isOfClient(field) ? "nobody" : "nothing"}: ${advice}`;
}

function isOfClient(field: PlacedSlip["field"]): boolean {
  return field !== "name" && field !== "operation";
}

/** Throws ERR_USAGE if there is a slip. */
export function refuseSlip(slip: PlacedSlip | undefined, hints?: SlipHints): void {
  if (slip !== undefined) throw new UsageError(slipText(slip, hints));
}
