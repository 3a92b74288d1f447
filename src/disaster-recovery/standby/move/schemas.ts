import { isDeepStrictEqual } from "node:util";
import { orFailure } from "../../backup/save/attempts.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { Version } from "../../../registry/core/model.ts";
import type { RegistryState } from "../../../registry/core/state.ts";
import { RegistryPartition } from "../../../registry/store/partition.ts";
import { replayUpTo } from "../../../registry/store/replica.ts";
import { SCHEMAS_TOPIC } from "../../../schemas/topic.ts";
import { currentCopies } from "../cuts.ts";
import type { CutManifest } from "../journal.ts";
import type { Source } from "../site.ts";
import { readSchemaIds } from "./schema-ids.ts";

/** Compares what the schema ids of a move's records mean in the two clusters. */

export interface Move {
  readonly directory: string;
  readonly cut: CutManifest;
  readonly standby: Source;
  /** Undefined if it does not respond. */
  readonly source: Source | undefined;
}

export interface SchemaPlan {
  /** A take-over needs consent for each of these lines. */
  readonly conflicts: readonly string[];
  /** The source's versions whose ids are free in the standby. Each comes after those that it refers to. */
  readonly missing: readonly Version[];
  /** The topics with ids that neither cluster explains, because the source's registry cannot be read. */
  readonly unexplained: readonly string[];
}

export async function planSchemas({ directory, cut, standby, source }: Move): Promise<SchemaPlan> {
  const movesRegistry = currentCopies(cut).some(({ name }) => name === SCHEMAS_TOPIC);
  const used = await readSchemaIds(standby.admin.client.host.disk, directory, cut);
  if (movesRegistry || used.size === 0) return { conflicts: [], missing: [], unexplained: [] };
  const [here, there] = await Promise.all([
    orFailure(readRegistry(standby)),
    source && readRegistry(source).catch(ignoreOperational),
  ]);
  if (!(here instanceof Error)) return compare(used, here, there);
  const conflict = `The records have schema ids, and it is unknown what those mean in this cluster: ${here.message}.`;
  return { conflicts: [conflict], missing: [], unexplained: [] };
}

async function readRegistry({ admin: { client, cluster } }: Source): Promise<RegistryState | undefined> {
  const topics = await cluster.topics({ internal: false });
  if (!topics.some(({ name }) => name === SCHEMAS_TOPIC)) return undefined;
  const partition = new RegistryPartition(client, SCHEMAS_TOPIC);
  return replayUpTo(partition, await partition.end());
}

function compare(
  used: ReadonlyMap<number, readonly string[]>,
  here: RegistryState | undefined,
  there: RegistryState | undefined,
): SchemaPlan {
  const conflicts: string[] = [];
  const missing = new Set<Version>();
  const unexplained = new Set<string>();
  const seen = new Set<Version>();
  const addMissing = (version: Version): void => {
    if (seen.has(version)) return;
    seen.add(version);
    for (const reference of version.content.references) {
      const referenced = there?.version(reference.subject, reference.version);
      if (referenced !== undefined) addMissing(referenced);
    }
    if ((here?.withId(version.id).size ?? 0) === 0) missing.add(version);
  };
  for (const [id, topics] of used) {
    const [own] = here?.withId(id) ?? [];
    const originals = [...(there?.withId(id) ?? [])];
    const [original] = originals;
    if (own === undefined) {
      for (const version of originals) addMissing(version);
      if (there === undefined) for (const topic of topics) unexplained.add(topic);
      continue;
    }
    const head = `Records of ${someOf(topics)} have the schema id ${id}, which here means ${versionText(own)}`;
    if (there === undefined)
      conflicts.push(
        `${head}. Without the source's topic ${SCHEMAS_TOPIC}, it is unknown whether that is their schema.`,
      );
    else if (original !== undefined && !isSameSchema(own, original))
      conflicts.push(
        `${head}, but at the source ${versionText(original)}. This cluster's registry would misread them.`,
      );
  }
  return { conflicts, missing: [...missing], unexplained: [...unexplained] };
}

function isSameSchema({ content: a }: Version, { content: b }: Version): boolean {
  return isDeepStrictEqual([a.type, a.text, a.references], [b.type, b.text, b.references]);
}

function versionText({ subject, version }: Version): string {
  return `version ${version} of ${subject}`;
}

/** Shell commands that copy the version with its id, between the registries whose URLs are in $FROM and $TO. */
export function importCommands({ subject, version }: Version): string[] {
  const name = encodeURIComponent(subject);
  const url = (registry: string, path: string): string => `"$${registry}"${shellWord(path)}`;
  const send = "curl -fsS -H Content-Type:application/json";
  return [
    `${send} -X PUT -d '{"mode":"IMPORT"}' ${url("TO", `/mode/${name}?force=true`)}`,
    `curl -fsS ${url("FROM", `/subjects/${name}/versions/${version}?deleted=true`)} | ${send} -d @- ${url("TO", `/subjects/${name}/versions`)}`,
    `curl -fsS -X DELETE ${url("TO", `/mode/${name}`)}`,
  ];
}
