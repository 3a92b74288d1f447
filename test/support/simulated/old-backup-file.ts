import { createHash } from "node:crypto";

/** One of a backup's JSON files, as the releases up to 0.11.0 wrote it. */
export function oldBackupFile(content: unknown, version = 1): Buffer {
  const sha256 = createHash("sha256").update(JSON.stringify(content)).digest("hex");
  return Buffer.from(`${JSON.stringify({ format: "odradek-backup", version, sha256, content })}\n`);
}

/** The manifest as a run of 0.6.0 leaves it, if that run had no problems. */
export function withoutVersions(manifest: object): Buffer {
  const dropped = { versions: undefined, readMs: undefined, groupConfigs: undefined, completeMs: undefined };
  return oldBackupFile({ ...manifest, ...dropped, problems: [] });
}
