import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { splitList } from "../../../kafka/config/listeners.ts";
import type { ConfigTable } from "../../../lib/config/key.ts";
import { jaasPathIn } from "../../../lib/java/jaas-file.ts";
import { systemProperties, type Environment } from "../../../lib/java/java-options.ts";
import { decodeProperties, formatProperties, type Properties } from "../../../lib/java/properties.ts";
import { parseDuration } from "../../../lib/text/duration.ts";
import { hidden, mentionsSecret } from "../../../lib/text/secrets.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { NODE_IDENTITY_FILE } from "../../node/security/settings.ts";
import { memberKeys } from "../../../zookeeper/config/member-keys.ts";
import { impliedSettings } from "../adopt/by-hand.ts";
import { valuesOf } from "../adopt/original.ts";
import type { Companion, Instance } from "../companions/companion.ts";
import { hasData } from "../identity/stored-data.ts";
import { isListenerKey } from "../layout.ts";
import { fileChanges, unitVariables } from "../node-files/changes.ts";
import type { NodeFile } from "../node-files/files.ts";
import { listenersOf } from "../node-files/settings.ts";
import { isSameNode, isStarted, unitOf, type ServerFacts, type SiteFacts } from "../survey/facts.ts";
import { updatesOf, type Step } from "./steps.ts";

/** Picks out of a plan what deletes data or changes access, so that it can be shown before the steps. */

export interface Risk {
  readonly kind: "data" | "access";
  /** A setting, a file or a step. */
  readonly subject: string;
  /** With secrets hidden. Null if it is not set, and for a step. */
  readonly from: string | null;
  readonly to: string | null;
  readonly effect: string;
  readonly nodes: readonly number[];
}

type NodeRisk = Omit<Risk, "nodes">;
/** A setting's value, or else its default. */
type Lookup = (key: string) => string | undefined;

/** Data comes first. A change that several nodes share is listed once. */
export function risksOf(steps: readonly Step[], { servers }: SiteFacts): Risk[] {
  const merged = new Map<string, Risk>();
  for (const { place, facts } of servers) {
    if (facts === undefined) continue;
    const updates = updatesOf(steps).filter((update) => isSameNode(update.place, place));
    // A plan with stages writes a file several times, and the last one stays.
    const files = new Map(updates.flatMap((update) => update.files.map(({ file }) => [file.path, file] as const)));
    for (const risk of [...files.values()].flatMap((file) => fileRisks(file, facts, place.id))) {
      const key = JSON.stringify(risk);
      merged.set(key, { ...risk, nodes: [...new Set(merged.get(key)?.nodes).add(place.id)] });
    }
  }
  const hasRun = servers.some(({ facts }) => facts !== undefined && hasData(facts, "kafka"));
  const all = [...(hasRun ? steps.flatMap(stepRisks) : []), ...merged.values()];
  return [...all.filter(({ kind }) => kind === "data"), ...all.filter(({ kind }) => kind === "access")];
}

function pruningRisks({ name }: Companion, { place, keep }: Instance): Risk[] {
  const msOf = (duration = ""): number => parseDuration(duration) ?? Infinity;
  if (keep?.to === undefined || msOf(keep.to) >= msOf(keep.from)) return [];
  const effect = "Backups drop the records that have been gone from the cluster for longer.";
  return [{ kind: "data", subject: `${name}.keep`, from: keep.from ?? null, to: keep.to, effect, nodes: [place.id] }];
}

function stepRisks(step: Step): Risk[] {
  if (step.kind === "companion" && step.action === "install")
    return step.instances.flatMap((instance) => pruningRisks(step.companion, instance));
  const noValues = { from: null, to: null };
  if (step.kind === "protect")
    return [
      {
        kind: "access",
        subject: "znode ACLs",
        ...noValues,
        effect: "Only the cluster can then change its znodes.",
        nodes: [],
      },
    ];
  if (step.kind !== "abandon") return [];
  const names = step.partitions?.map(({ topic, partition }) => `${topic}-${partition}`);
  const subject = `only copies of ${names === undefined ? "any partition" : someOf(names)}`;
  return [
    {
      kind: "data",
      subject,
      ...noValues,
      effect: "Records that no other broker has are given up.",
      nodes: step.brokers,
    },
  ];
}

function fileRisks(file: NodeFile, facts: ServerFacts, nodeId: number): NodeRisk[] {
  const existing = facts.files.get(file.path);
  if (existing === undefined || !hasData(facts, file.service)) return [];
  if (file.role === "settings") return settingRisks(file, existing, facts, nodeId + facts.setup.myIdOffset);
  if (file.role === "unit") return optionRisks(file, existing, facts);
  // A renewed certificate shuts nobody out, and preflight reports a new authority.
  if (file.role === "myid" || file.path.endsWith(NODE_IDENTITY_FILE) || isListenerKey(file.path)) return [];
  return [{ kind: "access", subject: file.path, from: hidden, to: hidden, effect: LOGINS }];
}

const ADDRESSES = "This decides where and how clients connect.";
const LOGINS = "This decides who can log in.";
const PERMISSIONS = "This decides what users may do.";

/** The first pattern that matches counts. Those without an effect only tune something. */
const ACCESS_SETTINGS: readonly (readonly [RegExp, string | undefined])[] = [
  [
    /^zookeeper\.ssl\.|^authorizer\.zookeeper\.(?!url)|\.ms$|sasl\.(?:login\.refresh|server\.max|mechanism\.controller)\./,
    undefined,
  ],
  [/^(?:advertised\.)?(?:listeners|host\.name)$|^advertised\.port$|^listener\.security\.protocol\.map$/, ADDRESSES],
  [/^(?:secureC|c)lientPort|portUnification$|^admin\.(?:enableServer|server)|^4lw\./, ADDRESSES],
  [
    /^authorizer\.|^super\.users$|^allow\.everyone\.|^zookeeper\.set\.acl$|^skipACL$|^superUser$|principal\./,
    PERMISSIONS,
  ],
  [/(?:^|\.)ssl|sasl|auth|^delegation\.token\.|^security\.inter\.|^inter\.broker\.listener\./i, LOGINS],
];

function accessEffect(key: string): string | undefined {
  const name = key.replace(/^listener\.name\.[^.]+\./, "");
  return ACCESS_SETTINGS.find(([pattern]) => pattern.test(name))?.[1];
}

function settingRisks(file: NodeFile, existing: Buffer, { release, launches }: ServerFacts, myId: number): NodeRisk[] {
  const service = file.service === "zookeeper" ? "zookeeper" : "kafka";
  const table: ConfigTable = service === "zookeeper" ? memberKeys : brokerKeys;
  const properties = decodeProperties(existing, file.path);
  const before = new Map([
    ...valuesOf(properties),
    ...impliedSettings({ service, properties, release, launch: launches?.[service], myId }),
  ]);
  const wanted = decodeProperties(Buffer.from(file.content), file.path);
  const after = valuesOf(wanted);
  const defaultOf: Lookup = (key) => table[key]?.default?.text;
  const lookupIn =
    (values: ReadonlyMap<string, string>): Lookup =>
    (key) =>
      values.get(key)?.trim() ?? defaultOf(key);

  const access = fileChanges(file, Buffer.from(formatProperties(before))).flatMap(({ key, from, to }): NodeRisk[] => {
    // KRaft adds the controllers' listener to the map, which changes nothing for the others.
    if (key === "listener.security.protocol.map" && keepsProtocols(properties, wanted)) return [];
    // The listener's name takes its place, so its default does not apply.
    if (key === "security.inter.broker.protocol" && after.has("inter.broker.listener.name")) return [];
    const effect = accessEffect(key);
    const fallback = defaultOf(key) || null;
    return effect === undefined
      ? []
      : [{ kind: "access", subject: key, from: from ?? fallback, to: to ?? fallback, effect }];
  });
  return [
    ...retentionRisks(lookupIn(before), lookupIn(after)),
    ...dataRisks(lookupIn(before), lookupIn(after)),
    ...access,
  ];
}

function keepsProtocols(before: Properties, after: Properties): boolean {
  const protocolsOf = (all: Properties): string =>
    listenersOf(all)
      .map(({ securityProtocol }) => securityProtocol)
      .join();
  return protocolsOf(before) === protocolsOf(after);
}

const RETENTION_UNITS = [
  ["ms", 1],
  ["minutes", 60_000],
  ["hours", 3_600_000],
] as const;

/** Of the three synonyms, the first that is set counts. */
function retentionOf(lookup: Lookup): { readonly text: string; readonly ms: number } {
  for (const [unit, ms] of RETENTION_UNITS) {
    const value = lookup(`log.retention.${unit}`);
    if (value !== undefined) return { text: `log.retention.${unit}=${value}`, ms: limitOf(value) * ms };
  }
  return { text: "", ms: Infinity };
}

function retentionRisks(before: Lookup, after: Lookup): NodeRisk[] {
  const [from, to] = [retentionOf(before), retentionOf(after)];
  const effect = "Older records are deleted from each topic that has no retention.ms of its own.";
  return to.ms < from.ms ? [{ kind: "data", subject: "retention time", from: from.text, to: to.text, effect }] : [];
}

/** A negative value means no limit. */
const limitOf = (value: string): number => (Number(value) < 0 ? Infinity : Number(value));
const isLowered = (from: string, to: string): boolean => limitOf(to) < limitOf(from);
const isOn = (value: string): boolean => value.toLowerCase() === "true" || Number(value) > 0;
const isTurnedOn = (from: string, to: string): boolean => !isOn(from) && isOn(to);
const gainsItem = (from: string, to: string): boolean => splitList(to).some((item) => !splitList(from).includes(item));

const DATA_SETTINGS: readonly (readonly [
  key: string,
  deletes: (from: string, to: string) => boolean,
  effect: string,
])[] = [
  [
    "log.retention.bytes",
    isLowered,
    "Larger partitions lose their oldest records, unless the topic has its own retention.bytes.",
  ],
  [
    "log.cleanup.policy",
    gainsItem,
    "The new policy deletes records from each topic that has no cleanup.policy of its own.",
  ],
  ["log.cleaner.enable", isTurnedOn, "Compacted topics lose all but the last record of each key."],
  ["log.cleaner.min.compaction.lag.ms", isLowered, "Compacted topics lose overwritten records sooner."],
  ["log.cleaner.delete.retention.ms", isLowered, "Compacted topics lose their tombstones sooner."],
  ["offsets.retention.minutes", isLowered, "Groups that have been empty for longer lose their offsets."],
  [
    "unclean.leader.election.enable",
    isTurnedOn,
    "A replica that is behind may lead, which deletes the records that it lacks.",
  ],
  ["autopurge.purgeInterval", isTurnedOn, "ZooKeeper's old snapshots and transaction logs are deleted."],
  ["autopurge.snapRetainCount", isLowered, "A purge keeps fewer of ZooKeeper's snapshots."],
];

function dataRisks(before: Lookup, after: Lookup): NodeRisk[] {
  return DATA_SETTINGS.flatMap(([subject, deletes, effect]): NodeRisk[] => {
    const [from, to] = [before(subject), after(subject)];
    if (from === undefined || to === undefined) return [];
    return deletes(from, to) ? [{ kind: "data", subject, from, to, effect }] : [];
  });
}

/** Compares the Java options in a unit's variables. */
function optionRisks({ service, content }: NodeFile, existing: Buffer, facts: ServerFacts): NodeRisk[] {
  const { launches } = facts;
  const launch = service === "kafka" || service === "zookeeper" ? launches?.[service] : undefined;
  const keepsFiles = launch?.environmentFiles.every((path) => content.includes(`EnvironmentFile=${path}`)) === true;
  const before = accessOptions(launch?.environment ?? unitVariables(existing.toString()));
  const after = accessOptions({
    ...unitVariables(content),
    ...launch?.dropInVariables,
    ...(keepsFiles && launch.fileVariables),
  });
  // The options of a start script can only be read from a running JVM, so without one an added option may be no change.
  const isApacheByHand = facts.release?.engine === "apache" && facts.release.fingerprint === undefined;
  const mayHaveMore = isApacheByHand && !isStarted(unitOf(facts, service));
  return [...new Set([...before.keys(), ...(mayHaveMore ? [] : after.keys())])]
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => {
      const shown = (value: string | undefined): string | null =>
        value !== undefined && mentionsSecret(name) ? hidden : (value ?? null);
      return {
        kind: "access",
        subject: `${name} of ${service}.service`,
        from: shown(before.get(name)),
        to: shown(after.get(name)),
        effect: LOGINS,
      };
    });
}

function accessOptions(environment: Environment): Map<string, string> {
  const options = new Map<string, string>();
  const jaasPath = jaasPathIn(environment);
  if (jaasPath !== undefined) options.set("JAAS file", jaasPath);
  for (const { name, value } of systemProperties(environment)) {
    const [, key] = /^(?:zookeeper|javax\.net)\.(.*)/.exec(name) ?? [];
    if (key !== undefined && accessEffect(key) !== undefined) options.set(`-D${name}`, value);
  }
  return options;
}

const VERBS = { data: "deletes data", access: "changes access" } as const;

/** Each kind has a paragraph, in which an effect follows the changes that have it. */
export function riskLines(risks: readonly Risk[]): string[] {
  return Object.entries(VERBS).flatMap(([kind, verb]) => {
    const own = risks.filter((risk) => risk.kind === kind);
    const effects = [...new Set(own.map(({ effect }) => effect))];
    const body = effects.flatMap((effect) => [
      ...own.filter((risk) => risk.effect === effect).map(riskLine),
      `    ${effect}`,
    ]);
    return own.length === 0 ? [] : [`This plan ${verb.toUpperCase()}:`, ...body, ""];
  });
}

function riskLine({ subject, from, to, nodes }: Risk): string {
  const values = from === null && to === null ? "" : `: ${from ?? "not set"} -> ${to ?? "not set"}`;
  return `  ${subject}${values}${nodes.length === 0 ? "" : ` (node ${someOf(nodes)})`}`;
}

/** For the end of a plan, whose beginning may have left the screen. */
export function riskReminder(risks: readonly Risk[]): string[] {
  const verbs = [...new Set(risks.map(({ kind }) => VERBS[kind]))];
  return verbs.length === 0 ? [] : ["", `This plan ${verbs.join(" and ")}: see the lines before step 1.`];
}
