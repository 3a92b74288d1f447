import { join } from "node:path";
import type { Disk } from "../../../host/disk.ts";
import { errorCode, isOperational, plainMessage, toError } from "../../../lib/error.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { vaultDirectory, writeToVault } from "../security/vault.ts";
import { NO_STATE, savedStateSchema, type SavedState } from "./schema.ts";

/** The file is among the secrets, because adopted settings can hold passwords. */
const NAME = "servers.json";
const BYTES_MAX = 64 * 1024 * 1024;

export function savedStatePath(spec: ClusterSpec): string {
  return join(vaultDirectory(spec), NAME);
}

/** A file that can't be used is no error here, because it is needed only when the servers are lost. */
export async function withSavedState(disk: Pick<Disk, "readFile">, spec: ClusterSpec): Promise<ClusterSpec> {
  try {
    const bytes = await disk.readFile(savedStatePath(spec), BYTES_MAX);
    return { ...spec, saved: savedStateSchema.parse(JSON.parse(bytes.toString())) };
  } catch (error) {
    if (errorCode(error) === "ENOENT") return spec;
    // The parser's message would quote the file.
    return {
      ...spec,
      savedProblem: isOperational(error) ? `can't be read: ${plainMessage(toError(error))}` : "is damaged",
    };
  }
}

/** Brings the file up to date, and returns what to tell the operator. A failure does not fail a finished deploy. */
export function saveState(spec: ClusterSpec, state: SavedState): string[] {
  const text = textOf(state);
  const isEmpty = text === textOf(NO_STATE);
  const exists = spec.saved !== undefined || spec.savedProblem !== undefined;
  // A secured cluster always has the file, so that its absence shows that it was not kept.
  if (isEmpty && !exists && !spec.security) return [];
  if (spec.saved !== undefined && text === textOf(spec.saved)) return [];
  try {
    writeToVault(spec, [{ name: NAME, text, mode: 0o600 }]);
  } catch (error) {
    if (!isOperational(error)) throw error;
    return [`The settings that only the servers have were not saved: ${toError(error).message}`];
  }
  if (isEmpty) return [];
  return [
    `Keep a new copy of ${savedStatePath(spec)} outside the site. It has the settings that are not in ${spec.file}.`,
  ];
}

/** The next deploy makes a new cluster. But the operator may mean to restore the destroyed one, so its state is kept aside. */
export function setStateAside(spec: ClusterSpec): string[] {
  const text = textOf(spec.saved ?? NO_STATE);
  if (text === textOf(NO_STATE)) return [];
  const path = savedStatePath(spec);
  try {
    writeToVault(spec, [{ name: `${NAME}.destroyed`, text, mode: 0o600 }]);
  } catch (error) {
    if (!isOperational(error)) throw error;
    return [`The next deploy takes this cluster's settings from ${path}, because ${toError(error).message}`];
  }
  return [
    ...saveState(spec, NO_STATE),
    `To deploy a cluster with the same listeners and kept settings, as for a restore, first move ${path}.destroyed to ${path}.`,
  ];
}

function textOf(state: SavedState): string {
  return `${JSON.stringify(savedStateSchema.parse(state), undefined, 2)}\n`;
}
