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
  /** The source's versions that the standby lacks and can import. Each comes after those that it refers to. */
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
  for (const [id, topics] of used) {
    const [own] = here?.withId(id) ?? [];
    const originals = [...(there?.withId(id) ?? [])];
    const [original] = originals;
    const references = original === undefined ? [] : [...allReferences(original, there)];
    const clash = references.map((one) => rivalOf(one, here)).find((one) => one !== undefined);
    if (clash !== undefined) {
      conflicts.push(
        `Records of ${someOf(topics)} have the schema id ${id}, which refers to a schema whose name or id here belongs to another one, ` +
          `${versionText(clash)}. This cluster's registry cannot read them.`,
      );
      continue;
    }
    if (own === undefined) {
      const lacking = references.filter(({ subject, version }) => here?.version(subject, version) === undefined);
      for (const version of [...lacking, ...originals]) missing.add(version);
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

/** All that the version refers to, directly or not. Each comes after those that it refers to. */
function* allReferences(
  { content }: Version,
  registry: RegistryState | undefined,
  seen = new Set<Version>(),
): Generator<Version> {
  for (const { subject, version } of content.references) {
    const referenced = registry?.version(subject, version);
    if (referenced === undefined || seen.has(referenced)) continue;
    seen.add(referenced);
    yield* allReferences(referenced, registry, seen);
    yield referenced;
  }
}

/** Another schema that a reference would find in this registry, or whose id keeps the right one from being imported. */
function rivalOf(referenced: Version, registry: RegistryState | undefined): Version | undefined {
  const [withId] = registry?.withId(referenced.id) ?? [];
  const own = registry?.version(referenced.subject, referenced.version) ?? withId;
  return own === undefined || isSameSchema(own, referenced) ? undefined : own;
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
    `curl -fsS ${url("FROM", `/subjects/${name}/versions/${version}?deleted=true`)} | ` +
      `${send} -d @- ${url("TO", `/subjects/${name}/versions`)}`,
    `curl -fsS -X DELETE ${url("TO", `/mode/${name}`)}`,
  ];
}
