import { isLaterApiVersion } from "../../../kafka/config/api-version.ts";
import { isAuthorizerKey } from "../../../kafka/config/authorizer-config.ts";
import { readBrokerConfig } from "../../../kafka/config/broker-config.ts";
import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { whyKeyIsIgnored } from "../../../kafka/config/keys/ignored.ts";
import { ownKeys } from "../../../kafka/config/keys/own.ts";
import { parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import type { ConfigTable } from "../../../lib/config/key.ts";
import { isProviderKey } from "../../../lib/config/providers.ts";
import { ConfigError, hasTag, nearest, type ConfigNote } from "../../../lib/config/read.ts";
import { placeOf, type Properties, type Property } from "../../../lib/java/properties.ts";
import { SECURE_LISTENER } from "../../node/security/settings.ts";
import { readMemberConfig } from "../../../zookeeper/config/member-config.ts";
import { memberKeys } from "../../../zookeeper/config/member-keys.ts";
import { isAuthProviderKey } from "../../../zookeeper/config/security-keys.ts";
import { kraftConflict, PROTOCOL, withMembers } from "../kraft/settings.ts";
import { lineOf, SHARED_PROTOCOL } from "../kraft/versions.ts";
import { furtherSettings } from "../node-files/further-brokers.ts";
import { brokerSettings, listenersOf, memberSettings } from "../node-files/settings.ts";
import { brokerHosts, brokerServices, usesBrokerSettings } from "./brokers.ts";
import {
  acceptsUnsignedTokens,
  conflictWithListeners,
  conflictWithSecurity,
  hidesTopics,
  listenerProblem,
  userWithoutSight,
} from "./check-security.ts";
import { membersOf, myIdOf, type ClusterSpec } from "./spec.ts";

/** Settings that other keys of the file decide, and that the deployer relies on. */
const DECIDED_BY: readonly (readonly [RegExp, string])[] = [
  [/^broker\.id$/, "the host's id"],
  [/^broker\.rack$/, "the host's rack"],
  [/^log\.dirs?$/, "paths.logDirs"],
  [/^zookeeper\.connect$|^server\.\d+$|^dynamicConfigFile$/, "hosts"],
  [/^port$/, "ports.kafka"],
  [/^dataDir$/, "paths.zookeeperData"],
  [/^dataLogDir$/, "paths.zookeeperLog"],
  [/^clientPort$/, "ports.zookeeper"],
  [/^odradek\.replication\.auto$/, "the number of hosts"],
  [/^process\.roles$|^controller\.listener\.names$|^zookeeper\.metadata\.migration\.enable$/, "kraft"],
  [/^node\.id$|^controller\.quorum\.(?:voters|bootstrap\.servers|auto\.join\.enable)$/, "hosts and kraft"],
  [/^metadata\.log\.dir$/, "paths"],
];

export function deciderOf(key: string): string | undefined {
  return DECIDED_BY.find(([pattern]) => pattern.test(key))?.[1];
}

/** The member would rewrite the file in which deploy lists the members. */
function enablesReconfig({ key, value }: Property): boolean {
  return key === "reconfigEnabled" && memberKeys.reconfigEnabled.parse(value)?.value === true;
}

interface Section {
  readonly name: string;
  readonly table: ConfigTable;
  readonly accepts?: (key: string) => boolean;
}

const BROKER: Section = {
  name: "settings",
  table: { ...brokerKeys, ...ownKeys },
  accepts: (key) => parseListenerKey(key) !== undefined || isProviderKey(key) || isAuthorizerKey(key),
};
const MEMBER: Section = { name: "zookeeperSettings", table: memberKeys, accepts: isAuthProviderKey };

const NOT_CHECKED = "not a setting of Apache's 2.7, so it is not checked";

/** Where Apache serves more than Odradek: delegation tokens, revocation, and Java's classes and providers. */
const APACHE_MAY_SERVE =
  /(?:^|\.)(?:sasl\.|delegation\.token\.|ssl\.(?!client\.auth$))|^authorizer\.|^security\.providers$|principal\.builder\.class$/;

function onlyOdradekMinds({ keys }: ConfigNote): boolean {
  const isNumeric = (key: string): boolean =>
    ["int", "short", "long", "double"].includes(BROKER.table[parseListenerKey(key)?.key ?? key]?.type ?? "");
  return keys.length > 0 && keys.every((key) => APACHE_MAY_SERVE.test(key) && !isNumeric(key));
}

/** The addresses that a broker gives to clients, and the setting that decides them. Without a host it gives its own name. */
function advertised(broker: Properties): { property: Property; address: string }[] {
  const [name, port] = [broker.get("advertised.host.name"), broker.get("advertised.port")];
  const property = broker.get("advertised.listeners") ?? name ?? broker.get("listeners");
  // A config provider may have another value on each server.
  if (property === undefined || property.value.includes("${")) return [];
  const endpoints =
    property === name ? [{ host: name.value, port: Number(port?.value ?? 9092) }] : listenersOf(broker, property.key);
  return endpoints.flatMap(({ host, port: number }) =>
    host ? { property, address: formatAddress({ host: host.toLowerCase(), port: number }) } : [],
  );
}

/** Reads each node's finished files as its server will, so that a mistake is found before any server is touched. */
export function checkSettings(spec: ClusterSpec): { problems: ConfigNote[]; warnings: string[] } {
  const [problems, warnings] = [new Set<string>(), new Set<string>()];
  const about = (property: Property, text: string): string => `${placeOf(property)}: ${property.key}: ${text}`;

  /** Returns the properties that Odradek's reader can judge. */
  const screen = (given: Properties, all: Properties, section: Section, other: Section): Properties => {
    const kept = new Map(all);
    for (const property of given.values()) {
      const { key, value } = property;
      const known = Object.hasOwn(section.table, key) ? section.table[key] : undefined;
      const decider = deciderOf(key);
      const conflict =
        (spec.security ? (conflictWithSecurity(property) ?? conflictWithListeners(spec, property)) : undefined) ??
        kraftConflict(spec, property, hidesTopics(spec, all));
      if (decider !== undefined) problems.add(about(property, `this follows from ${decider}: remove the line`));
      else if (enablesReconfig(property))
        problems.add(about(property, "deploy lists the members: remove the line, and change them under hosts"));
      else if (conflict !== undefined) problems.add(about(property, conflict));
      else if (known === undefined && section === BROKER && whyKeyIsIgnored(key) !== undefined) {
        // Odradek's reader warns that it has no effect.
        if (spec.engine === "odradek") continue;
        warnings.add(about(property, NOT_CHECKED));
        kept.delete(key);
      } else if (known === undefined && section.accepts?.(key) !== true) {
        const near = nearest(key, Object.keys(section.table));
        const hint = Object.hasOwn(other.table, key)
          ? `it belongs under ${other.name}`
          : near && `did you mean ${near}?`;
        // Apache's plug-ins bring settings of their own.
        const mayBePlugIn = hint === undefined && spec.engine === "apache";
        const isKeptFromServer = property.origin !== spec.file;
        if (mayBePlugIn || isKeptFromServer) warnings.add(about(property, NOT_CHECKED));
        else problems.add(about(property, `unknown setting: ${hint ?? "see docs/reference/config.md"}`));
        kept.delete(key);
      } else if (/\$\{[^}]*:/.test(value) && known !== undefined && known.parse(value) === undefined) {
        // A config provider has the value, on the server.
        kept.delete(key);
      } else if (spec.engine === "apache" && key.endsWith(".version") && isLaterApiVersion(value)) {
        kept.delete(key);
      } else if (spec.engine === "apache" && known?.effect !== "honoured" && known?.parse(value) !== undefined) {
        kept.delete(key);
      }
    }
    return kept;
  };
  const collect = (read: () => readonly ConfigNote[]): void => {
    try {
      for (const warning of read())
        if (spec.engine === "odradek" || !hasTag(warning, "needs-java")) warnings.add(warning.message);
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      for (const note of error.problems)
        if (spec.engine === "odradek" || !onlyOdradekMinds(note)) problems.add(note.message);
    }
  };

  const members = membersOf(withMembers(spec));
  const withBrokers = brokerHosts(spec);
  const hosts = withBrokers.length < spec.nodes.length ? "hosts with a broker" : "hosts";
  const protocols = withBrokers.map(({ settings }) => settings.get(PROTOCOL));
  const later = protocols.find((one) => one !== undefined && isLaterApiVersion(one.value));
  if (later !== undefined && protocols.some((one) => lineOf(one?.value ?? SHARED_PROTOCOL) !== lineOf(later.value)))
    problems.add(about(later, "all hosts need the same value: set it once, under settings"));
  const advertisers = new Map<string, number>();
  for (const node of spec.nodes.filter(usesBrokerSettings)) {
    const broker = screen(node.settings, brokerSettings(spec, node, members), BROKER, MEMBER);
    collect(() => readBrokerConfig(broker, spec.file).notes.filter((note) => !hasTag(note, "unresolved-variable")));
    const [listeners, authorizer] = [broker.get("listeners"), broker.get("authorizer.class.name")];
    const unfit = listenerProblem(spec, broker);
    if (listeners !== undefined && unfit !== undefined) problems.add(about(listeners, unfit));
    const files = brokerServices(node).map((service) => furtherSettings(spec, node, service, broker));
    for (const { property, address } of files.flatMap(advertised)) {
      if ((advertisers.get(address) ?? node.id) !== node.id)
        problems.add(about(property, `several hosts would advertise ${address}: give each its own, under that host`));
      advertisers.set(address, node.id);
    }
    const mechanisms = broker.get("sasl.enabled.mechanisms");
    if (spec.security && mechanisms !== undefined && acceptsUnsignedTokens(broker, SECURE_LISTENER))
      problems.add(
        about(mechanisms, "OAUTHBEARER would accept unsigned tokens: set sasl.oauthbearer.jwks.endpoint.url"),
      );
    else if (spec.security && mechanisms?.value.includes("OAUTHBEARER") === true)
      warnings.add(
        about(mechanisms, "a token for admin is the administrator here: use a listener with login: oauth instead"),
      );
    const blindUser = userWithoutSight(spec, broker);
    if (authorizer !== undefined && blindUser !== undefined)
      warnings.add(
        about(authorizer, `allow ${blindUser} to describe all topics, or a roll will not wait for their replicas`),
      );
    for (const property of node.settings.values())
      if (property.key.endsWith(".replication.factor") && Number(property.value) > withBrokers.length)
        problems.add(about(property, `expected at most ${withBrokers.length}, the number of ${hosts}`));
  }
  for (const node of spec.nodes.filter(({ isMember }) => isMember)) {
    const main = screen(node.zookeeperSettings, memberSettings(spec, node, members), MEMBER, BROKER);
    collect(
      () =>
        readMemberConfig({ main, origin: spec.file, myId: String(myIdOf(spec, node.id)), dynamic: undefined }).notes,
    );
  }
  return { problems: [...problems].map((message) => ({ keys: [], message })), warnings: [...warnings] };
}
