import { toError } from "../../lib/error.ts";

/**
 * What the Odradek on a server is too old to know, if that is why it failed. Only its words tell, because all usage errors
 * have the same exit code.
 */
export function unknownToServer(error: unknown): "command" | "option" | undefined {
  const { message } = toError(error);
  if (message.includes("unknown command")) return "command";
  return message.includes("unknown option") ? "option" : undefined;
}
