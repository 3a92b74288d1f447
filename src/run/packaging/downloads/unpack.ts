import { mkdirSync } from "node:fs";
import { extract } from "tar";

/** Unpacks a verified npm package. */
export function unpack(archive: Buffer, to: string): void {
  mkdirSync(to, { recursive: true });
  extract({ cwd: to, strip: 1, strict: true, preserveOwner: false, sync: true }).end(archive);
}
