import { posix } from "node:path";
import { latestApiVersion, parseApiVersion } from "../../../kafka/config/api-version.ts";
import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { splitList } from "../../../kafka/config/listeners.ts";
import { MIN_ISR, withReplicationDefaults } from "../../../kafka/config/replication-defaults.ts";
import type { ConfigTable } from "../../../lib/config/key.ts";
import { decodeProperties, type Properties } from "../../../lib/java/properties.ts";
import { hidden, hideSecrets, mentionsSecret } from "../../../lib/text/secrets.ts";
import { decodeLeniently, textLines } from "../../../lib/text/text-file.ts";
import { memberKeys } from "../../../zookeeper/config/member-keys.ts";
import { PROTOCOL } from "../kraft/settings.ts";
import { SHARED_PROTOCOL } from "../kraft/versions.ts";
import type { NodeFile } from "./files.ts";

/** One setting, or one directive of a unit. Secrets are already hidden. */
export interface Change {
  readonly key: string;
  /** Undefined if it is not set, or set to its default. */
  readonly from: string | undefined;
  readonly to: string | undefined;
  /** A service that has run would no longer find its data, or would take another identity. */
  readonly losesData: boolean;
}

export interface FileUpdate {
  readonly file: NodeFile;
  /** Undefined for a new file. */
  readonly changes: readonly Change[] | undefined;
}

type Meaning = Map<string, string>;

/**
 * How the service would behave differently with `file` than with the existing bytes. Comments, order, spelling and
 * settings that equal their defaults do not count, so the text can differ without a change. Throws ERR_PROPERTIES if the
 * existing file can't be parsed.
 */
export function fileChanges(file: NodeFile, existing: Buffer): Change[] {
  if (existing.toString() === file.content) return [];
  if (file.role === "secret") return [{ key: "content", from: hidden, to: hidden, losesData: false }];
  const [before, after] = [meaningOf(file, existing), meaningOf(file, Buffer.from(file.content))];
  // Odradek's protocol needs no line. Where one is wanted it does count, since a later Apache would take its own.
  if (!after.has(PROTOCOL) && before.get(PROTOCOL) === SHARED_PROTOCOL) before.delete(PROTOCOL);
  return [...new Set([...after.keys(), ...before.keys()])]
    .filter((key) => before.get(key) !== after.get(key))
    .map((key) => ({
      key: shownKey(key, after),
      from: shown(key, before.get(key), after),
      to: shown(key, after.get(key), after),
      losesData: losesData(key, before.get(key), after.get(key)),
    }));
}

/** A secret that was pasted on several lines is read as further keys. */
function shownKey(key: string, wanted: Meaning): string {
  const known =
    wanted.has(key) || Object.hasOwn(memberKeys, key) || /^[a-z][a-z ]{0,30}$|^[\w-]+([. ][\w-]+)+$/i.test(key);
  return known ? key : hidden;
}

function shown(key: string, value: string | undefined, wanted: Meaning): string | undefined {
  if (value === undefined) return undefined;
  return mentionsSecret(key) || shownKey(key, wanted) === hidden ? hidden : hideSecrets(value);
}

function losesData(key: string, from: string | undefined, to: string | undefined): boolean {
  const chroot = (connect: string | undefined): string => /\/.+/.exec(connect ?? "")?.[0] ?? "";
  // KRaft has neither of the two.
  if (to === undefined && (key === "zookeeper.connect" || key === "broker.id")) return false;
  if (key === "zookeeper.connect") return chroot(from) !== chroot(to);
  if (key === "log.dirs") return splitList(from ?? "").some((path) => !splitList(to ?? "").includes(path));
  // A generated broker.id is only in meta.properties.
  return ["broker.id", "node.id", "myid", "dataDir", "dataLogDir"].includes(key) && from !== undefined;
}

function meaningOf({ role, service, engine, path }: NodeFile, bytes: Buffer): Meaning {
  if (role === "myid") return new Map([["myid", textLines(decodeLeniently(bytes))[0]?.trim() ?? ""]]);
  if (role === "unit") return unitMeaning(decodeLeniently(bytes));
  const properties = decodeProperties(bytes, path);
  return service === "zookeeper" ? memberMeaning(properties) : brokerMeaning(properties, engine);
}

function settingsMeaning(table: ConfigTable, properties: Properties): Meaning {
  const meaning: Meaning = new Map();
  for (const { key, value } of properties.values()) {
    const spec = Object.hasOwn(table, key) ? table[key] : undefined;
    const text = (spec?.type === "password" ? undefined : spec?.parse(value)?.text) ?? value.trim();
    if (text !== spec?.default?.text) meaning.set(key, text);
  }
  return meaning;
}

function directory(path: string): string {
  return posix.normalize(`${path}/`).slice(0, -1);
}

function brokerMeaning(properties: Properties, engine: NodeFile["engine"]): Meaning {
  const meaning = settingsMeaning(brokerKeys, withReplicationDefaults(properties));
  const logDirs = meaning.get("log.dirs") ?? meaning.get("log.dir") ?? brokerKeys["log.dir"].default?.text ?? "";
  meaning.set("log.dirs", splitList(logDirs).map(directory).join(","));
  meaning.delete("log.dir");
  // Odradek's default depends on a topic's replicas, so a stated 1 differs from it.
  if (engine === "odradek" && properties.has(MIN_ISR) && !meaning.has(MIN_ISR)) meaning.set(MIN_ISR, "1");
  meaning.delete("odradek.replication.auto");
  if (parseApiVersion(properties.get(PROTOCOL)?.value.trim() ?? "") === latestApiVersion)
    meaning.set(PROTOCOL, SHARED_PROTOCOL);
  return meaning;
}

function memberMeaning(properties: Properties): Meaning {
  const meaning = settingsMeaning(memberKeys, properties);
  const dataDir = meaning.get("dataDir");
  if (dataDir !== undefined) {
    meaning.set("dataDir", directory(dataDir));
    meaning.set("dataLogDir", directory(meaning.get("dataLogDir") ?? dataDir));
  }
  return meaning;
}

/** The variables of a unit's Environment= lines. Their values keep their escapes. */
export function unitVariables(text: string): Record<string, string> {
  const prefix = "Environment ";
  const entries = [...unitMeaning(text)].filter(([key]) => key.startsWith(prefix));
  return Object.fromEntries(entries.map(([key, value]) => [key.slice(prefix.length), value]));
}

function unitMeaning(text: string): Meaning {
  const meaning: Meaning = new Map();
  const withoutComments = text.replace(/^[ \t]*[#;].*\r?\n/gm, "");
  const withJoinedLines = withoutComments.replace(/\\\r?\n/g, " ");
  for (const line of textLines(withJoinedLines)) {
    const [, key, value = ""] = /^\s*(\w+)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (key === undefined || key === "Description" || key === "Documentation") continue;
    const variables = key === "Environment" ? assignments(value) : [];
    if (variables.length > 0) for (const [name, set] of variables) meaning.set(`Environment ${name}`, set);
    else meaning.set(key, meaning.has(key) ? `${meaning.get(key)} ${value}` : value);
  }
  return meaning;
}

const QUOTED = /"((?:\\.|[^"\\])*)"|'([^']*)'/g;
const WORD = new RegExp(String.raw`(?:${QUOTED.source}|\S)+`, "g");

/** Like systemd, skips a word that assigns nothing. */
function assignments(line: string): [name: string, value: string][] {
  return (line.match(WORD) ?? []).flatMap((word) => {
    const [, name, value = ""] = /^(\w+)=(.*)$/.exec(word.replace(QUOTED, "$1$2")) ?? [];
    return name === undefined ? [] : [[name, value]];
  });
}
