import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { isWildcardAddress } from "../../../host/net.ts";
import { brokerSynonyms } from "../../../kafka/config/dynamic.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { decodeProperties, mergeProperties, type Properties } from "../../../lib/java/properties.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import { mentionsSecret } from "../../../lib/text/secrets.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { derivedSettings } from "../../node/config/settings.ts";
import { brokerHosts, usesBrokerSettings } from "../cluster-file/brokers.ts";
import { conflictWithSecurity } from "../cluster-file/check-security.ts";
import { checkSettings } from "../cluster-file/check-settings.ts";
import {
  ADOPTED_SERVICES,
  myIdOf,
  type AdoptedService,
  type ClusterSpec,
  type HostSpec,
} from "../cluster-file/spec.ts";
import { formerAddresses } from "../identity/addresses.ts";
import { hasData, hasPartitions } from "../identity/stored-data.ts";
import { settingsPath, unitPath } from "../layout.ts";
import { on } from "../preflight/servers.ts";
import { isServing, type ServerFacts, type SiteFacts, type Visit } from "../survey/facts.ts";
import { originalOf } from "./by-hand.ts";
import { withoutFormerJars } from "./class-path.ts";
import { inheritSaved } from "./from-saved.ts";
import { inherit, type Inheritance } from "./inherit.ts";
import {
  hasOriginal,
  isWrittenByDeploy,
  NOTHING,
  parseOriginal,
  withAddress,
  withoutAddress,
  type Original,
} from "./original.ts";

/** Puts the settings that a cluster was adopted with beneath those of its cluster file. */

export interface CheckedSpec {
  readonly spec: ClusterSpec;
  readonly findings: readonly Finding[];
}

const SECTIONS = { kafka: "settings", zookeeper: "zookeeperSettings" } as const;

/** Returns the spec unchanged for a cluster that deploy has set up itself. */
export function withKeptSettings(given: ClusterSpec, survey: SiteFacts): CheckedSpec {
  const findings: Finding[] = [];
  const nodes = given.nodes.map((listed, index) => {
    const visit = survey.servers[index];
    let node = listed;
    for (const service of ADOPTED_SERVICES) {
      if (service === "kafka" && !usesBrokerSettings(node)) continue;
      const own = visit && originalOn(given, visit, service);
      const {
        original,
        disputed,
        outdated = [],
      }: Inheritance = own ? { original: own, disputed: [] } : inheritanceOf(given, survey, listed, service);
      if (original === NOTHING) continue;
      node = withOriginal(given, node, service, original);
      const isSetUpNow = visit?.facts !== undefined && (service === "kafka" || node.isMember);
      if (!isSetUpNow) continue;
      const isOpen = (name: string): boolean => !isDecided(given, listed, service, name);
      if (disputed.some(isOpen)) pushAll(findings, on(node, [dispute(given, disputed.filter(isOpen))]));
      if (outdated.some(isOpen)) pushAll(findings, on(node, [otherAddress(given, outdated.filter(isOpen))]));
    }
    return node;
  });
  if (nodes.every(({ adopted }) => adopted === undefined)) return { spec: given, findings: [] };
  const spec = { ...given, nodes };
  // A server that can't be read has only a guess of its settings.
  const isRead = survey.servers.every(({ facts }) => facts !== undefined);
  if (!isRead) return { spec, findings };
  const members = nodes.filter(({ isMember }) => isMember);
  const unreachable = members.flatMap((node) => on(node, checkClientAddress(spec, node, survey)));
  return { spec, findings: [...findings, ...checkKept(spec), ...unreachable] };
}

/** `NOTHING` if deploy has set the service up from the cluster file alone. Undefined if it is yet to be set up. */
function originalOn(spec: ClusterSpec, visit: Visit, service: AdoptedService): Original | undefined {
  const { place, facts } = visit;
  if (facts === undefined || facts.setup.errors.length > 0) return undefined;
  const path = settingsPath(spec, service);
  const bytes = facts.files.get(path);
  if (bytes === undefined) return undefined;
  const text = bytes.toString();
  const launch = facts.launches?.[service];
  if (hasOriginal(text)) {
    const stored = parseOriginal(text, path);
    // systemd reads these files as root, so the unit is trusted over a file that the services' user may have owned.
    return { ...stored, environmentFiles: launch?.environmentFiles ?? stored.environmentFiles };
  }
  const isInUse = hasData(facts, service) || facts.units[service].isLoaded;
  if (!isInUse) return undefined;
  if (isWrittenByDeploy(text)) return NOTHING;

  // Earlier releases stored no original, and left a file as it was if it had the right meaning.
  const unit = deployedUnit(facts, service);
  if (unit !== undefined && facts.release?.engine === "apache") return NOTHING;
  const properties = decodeProperties(bytes, path);
  const found = { service, launch, properties, release: facts.release, myId: myIdOf(spec, place.id) };
  const address = formerAddresses(visit).movedFrom ?? place.address;
  const original = originalOf(found, {
    address,
    kafkaPort: spec.ports.kafka,
    hostCount: brokerHosts(spec).length,
  });
  const variables = new Map([...original.variables].filter(([name]) => unit?.includes(`${name}=`) ?? true));
  return withoutAddress({ ...original, variables }, address);
}

/** The text of the service's unit, if a deploy has run on the server and may have written it. */
function deployedUnit({ files, roster }: ServerFacts, service: AdoptedService): string | undefined {
  const text = files.get(unitPath(service))?.toString() ?? "";
  const marks = [
    "RequiresMountsFor=",
    `SyslogIdentifier=${service}`,
    "ProtectProc=invisible",
    "SystemCallErrorNumber=EPERM",
  ];
  return roster.length > 0 && marks.every((mark) => text.includes(mark)) ? text : undefined;
}

/** A new server takes after the one that it replaces, or else after the others. */
function inheritanceOf(spec: ClusterSpec, survey: SiteFacts, node: HostSpec, service: AdoptedService): Inheritance {
  const donorsAmong = (visits: readonly Visit[]) =>
    visits.flatMap((visit) => {
      const original = originalOn(spec, visit, service);
      const overrides = spec.nodes.find(({ id }) => id === visit.place.id)?.[SECTIONS[service]] ?? new Map();
      const hostOnly = [...overrides.keys()].filter((key: string) => !node[SECTIONS[service]].has(key));
      return original === undefined ? [] : { original, hostOnly };
    });
  const replaced = donorsAmong(survey.departed.filter(({ place }) => place.id === node.id));
  if (replaced.length > 0) return inherit(replaced);
  const visits = [...survey.servers, ...survey.departed];
  const others = donorsAmong(visits);
  // An interrupted deploy may have set up some of the servers that replace a lost cluster.
  const isEmpty = !visits.some(({ facts }) => facts !== undefined && hasPartitions(facts, "kafka"));
  const mayReplaceLost = isEmpty && others.every(({ original }) => original !== NOTHING);
  return (mayReplaceLost ? inheritSaved(spec.saved?.hosts ?? [], node, service) : undefined) ?? inherit(others);
}

function withOriginal(spec: ClusterSpec, node: HostSpec, service: AdoptedService, stored: Original): HostSpec {
  const { settings, variables } = withAddress(stored, node.address);
  const applies = ([name]: readonly [string, string]): boolean => !isDecided(spec, node, service, name);
  const { "broker.rack": rack = node.rack, ...values } = Object.fromEntries([...settings].filter(applies));
  const kept = derivedSettings({ origin: `kept from ${settingsPath(spec, service)}`, line: undefined }, values);

  // A password that was replaced must not stay on the server, or return.
  const staysStored = (entry: readonly [string, string]): boolean => applies(entry) || !mentionsSecret(entry.join("="));
  const original = {
    settings: new Map([...stored.settings].filter(staysStored)),
    variables: new Map([...stored.variables].filter(staysStored)),
    environmentFiles: spec.unset?.includes("EnvironmentFile") === true ? [] : stored.environmentFiles.filter(isOneLine),
  };
  const fitsUnit = ([name, value]: readonly [string, string]): boolean => isOneLine(name + value);
  const adopted = { original, variables: withoutFormerJars([...variables].filter(applies).filter(fitsUnit)) };
  return {
    ...node,
    rack,
    [SECTIONS[service]]: mergeProperties(kept, node[SECTIONS[service]]),
    adopted: { ...node.adopted, [service]: adopted },
  };
}

function isOneLine(text: string): boolean {
  return !/\p{Cc}/u.test(text);
}

const INTER_BROKER = ["inter.broker.listener.name", "security.inter.broker.protocol"];
/** With `security: true`, these follow from the stage that the cluster has reached. */
const LISTENER_KEYS = /^(?:advertised\.)?(?:listeners|host\.name|port)$/;

/** Whether the cluster file says what becomes of this setting or variable. */
function isDecided(spec: ClusterSpec, node: HostSpec, service: AdoptedService, name: string): boolean {
  if (spec.unset?.includes(name) === true) return true;
  if (spec.environment[service].has(name)) return true;
  if (isSetIn(node[SECTIONS[service]], name)) return true;
  if (name === "broker.rack") return node.rack !== undefined;
  if (name === "odradek.metrics.port") return spec.ports.metrics !== undefined;
  if (/^metricsProvider\.(?:className|httpPort)$/.test(name)) return spec.ports.zookeeperMetrics !== undefined;
  if (!spec.security) return false;
  return LISTENER_KEYS.test(name) || conflictWithSecurity({ key: name }) !== undefined;
}

/** A synonym counts: a kept log.retention.ms would otherwise win over the cluster file's log.retention.hours. */
function isSetIn(settings: Properties, key: string): boolean {
  if (key.startsWith("log.flush.")) return settings.has(key);
  const synonyms = INTER_BROKER.includes(key) ? INTER_BROKER : brokerSynonyms(key, false);
  return synonyms.some((synonym) => settings.has(synonym));
}

function dispute({ file }: ClusterSpec, names: readonly string[]): Finding {
  return problem(
    "kept-settings-differ",
    `it is new, and the other servers were adopted with different values of ${someOf(names)}.`,
    `Set the value for this host, or for all hosts, in ${file}.`,
  );
}

function otherAddress({ file }: ClusterSpec, names: readonly string[]): Finding {
  return problem(
    "kept-setting",
    `it has a new address, and the kept ${someOf(names)} would name the earlier server.`,
    `Set the value for this host in ${file}, or list its name under unset.`,
  );
}

function checkKept(spec: ClusterSpec): Finding[] {
  const fix = `To change a setting that is kept from the servers, set it in ${spec.file}. To drop it, list its name under unset.`;
  const messages = checkSettings(spec).problems.map(({ message }) => message);
  const rackless = brokerHosts(spec)
    .filter(({ rack }) => rack === undefined)
    .map(({ id }) => id);
  if (rackless.length > 0 && rackless.length < brokerHosts(spec).length)
    messages.push(`broker.rack is kept on some servers, but node ${someOf(rackless)} has none: give every host a rack`);
  if (!spec.security && spec.nodes.some(needsSecureClientPort))
    messages.push(
      "zookeeper.ssl.client.enable: deploy connects the brokers to clientPort, where TLS needs client.portUnification",
    );
  return messages.map((message) => problem("kept-setting", message, fix));
}

/** Deploy writes the hosts' addresses in zookeeper.connect, whatever the brokers have used so far. */
function checkClientAddress({ file }: ClusterSpec, node: HostSpec, { cluster }: SiteFacts): Finding[] {
  const bound = node.zookeeperSettings.get("clientPortAddress")?.value.trim() || node.address;
  if (bound === node.address || isWildcardAddress(bound)) return [];
  const message = `ZooKeeper listens for clients only on ${bound}, but deploy connects the brokers to ${node.address}.`;
  const fix =
    `In ${file}, set clientPortAddress to "{address}", and close the port to other machines with a firewall. ` +
    `Or make ${bound} the host's address.`;
  if (isLoopback(bound) && !isLoopback(node.address)) return [problem("kept-setting", message, fix)];
  // Both may lead to the same interface, by DNS or NAT.
  return isServing(cluster, node) ? [] : [warning("kept-setting", message, fix)];
}

function needsSecureClientPort({ settings, zookeeperSettings }: HostSpec): boolean {
  const isOn = (properties: Properties, key: string): boolean =>
    properties.get(key)?.value.trim().toLowerCase() === "true";
  return isOn(settings, "zookeeper.ssl.client.enable") && !isOn(zookeeperSettings, "client.portUnification");
}
