import { fileChanges, type FileUpdate } from "../node-files/changes.ts";
import type { NodeFile } from "../node-files/files.ts";

export function fileUpdate(
  role: "unit" | "secret",
  path: string,
  content: string,
  existing: string | undefined,
): FileUpdate {
  const file: NodeFile = { role, service: "kafka", path, content, mode: role === "secret" ? 0o600 : 0o644 };
  return { file, changes: existing === undefined ? undefined : fileChanges(file, Buffer.from(existing)) };
}

export function areUnchanged(files: readonly FileUpdate[]): boolean {
  return files.every(({ changes }) => changes?.length === 0);
}
