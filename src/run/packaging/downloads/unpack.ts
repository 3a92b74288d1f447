import { mkdirSync } from "node:fs";
import { extractSync } from "tar";

/** Unpacks a verified npm package. */
export function unpack(archive: Buffer, to: string): void {
  mkdirSync(to, { recursive: true });
  extractSync({ input: archive, cwd: to, strip: 1, strict: true, preserveOwner: false });
}
