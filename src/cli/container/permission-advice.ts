import { existsSync } from "node:fs";
import process from "node:process";
import { multiline, type Printable } from "../../lib/text/printable.ts";

export const ROOT_STEP = "/usr/libexec/odradek/root-step";

/** In the image, what to do about a server that fails because it was denied a file. */
export function permissionAdvice({ message }: Error): Printable | undefined {
  // oxlint-disable-next-line odradek/no-message-matching -- the system's code, which our errors quote
  const isDeniedFile = /(?<!listen |connect )EACCES/.test(message);
  if (!isDeniedFile || !existsSync(ROOT_STEP)) return undefined;
  const user = process.geteuid?.();
  const lines = [
    `The servers run as user ${user}. Give it the file or folder (chown -R ${user} PATH, on the host), or let the image prepare it:`,
    "  If a mounted config file or script names the path, mount that read-only (:ro), and create the container again.",
    "  If the path was added after the container's first start, create the container again.",
    "  Under no-new-privileges, with a user of your own, or for a second server, set user: root. It needs the default capabilities.",
  ];
  return multiline(lines.join("\n"));
}
