import { stringify } from "yaml";
import { isAuthorizerKey } from "../../../kafka/config/authorizer-config.ts";
import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { brokerSynonyms } from "../../../kafka/config/dynamic.ts";
import { ownKeys } from "../../../kafka/config/keys/own.ts";
import { parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import type { ConfigTable } from "../../../lib/config/key.ts";
import { isProviderKey } from "../../../lib/config/providers.ts";
import { systemProperties } from "../../../lib/java/java-options.ts";
import { mentionsSecret } from "../../../lib/text/secrets.ts";
import { memberKeys } from "../../../zookeeper/config/member-keys.ts";
import { isAuthProviderKey } from "../../../zookeeper/config/security-keys.ts";
import { ADOPTED_SERVICES, type AdoptedService } from "../cluster-file/spec.ts";
import type { Answers } from "../cluster-file/template.ts";
import type { DescribedHost, Description } from "./describe.ts";
import { NOTHING, withoutAddress } from "./original.ts";

/** The cluster file of existing servers. It has only what is known to be no secret. Deploy keeps the rest on the servers. */

type Entry = readonly [name: string, value: string];

const KNOWN_SETTINGS: ConfigTable = { ...brokerKeys, ...ownKeys, ...memberKeys };
const KNOWN_VARIABLE =
  /^(?:KAFKA_\w*OPTS|(?:SERVER_)?JVMFLAGS|EXTRA_ARGS|JAVA_HOME|JMX_PORT|PATH|CLASSPATH|ODRADEK_MEMORY)$/;
const KNOWN_OPTION = /^(?:javax?|jdk|sun|com\.sun|zookeeper|jute|log4j2?|kafka|file|user)\./;

function isPublicSetting([key, value]: Entry): boolean {
  if (mentionsSecret(`${key}=${value}`)) return false;
  if (isProviderKey(key)) return !key.includes(".param.");
  if (isAuthorizerKey(key) || isAuthProviderKey(key)) return true;
  const name = parseListenerKey(key)?.key ?? key;
  const hasLoginInUrl = /:\/\/[^/]*@/.test(value);
  if (hasLoginInUrl || !Object.hasOwn(KNOWN_SETTINGS, name)) return false;
  return KNOWN_SETTINGS[name]?.type !== "password";
}

function isPublicVariable([name, value]: Entry): boolean {
  if (!KNOWN_VARIABLE.test(name) || value === "") return false;
  return (
    !mentionsSecret(value) && systemProperties({ [name]: value }).every((option) => KNOWN_OPTION.test(option.name))
  );
}

/** The entries that every list has. */
function commonTo(lists: readonly (readonly Entry[])[]): Entry[] {
  const [first = []] = lists;
  return first.filter(([name, value]) =>
    lists.every((list) => list.some((other) => other[0] === name && other[1] === value)),
  );
}

function sectionOf(entries: readonly Entry[]): object | undefined {
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function settingsOf(host: DescribedHost, service: AdoptedService): Entry[] {
  const { settings } = withoutAddress(host[service] ?? NOTHING, host.address);
  const entries = Array.from(settings, ([key, value]): Entry => [key, value.trim()]);
  return entries.filter(([key]) => key !== "broker.rack" && !isShadowed(key, settings)).filter(isPublicSetting);
}

/** Such a line has no effect, but would replace the adopted value once the line that outranks it is deleted. */
function isShadowed(key: string, settings: ReadonlyMap<string, string>): boolean {
  return brokerSynonyms(key, false).find((synonym) => settings.has(synonym)) !== key;
}

export function adoptedFileText(
  { hosts, zookeeperIdOffset, user, paths, ports }: Description,
  answers: Answers,
): string {
  const running = (service: AdoptedService): DescribedHost[] => hosts.filter((host) => host[service] !== undefined);
  const commonSettings = (service: AdoptedService): Entry[] =>
    commonTo(running(service).map((host) => settingsOf(host, service)));
  const common = { kafka: commonSettings("kafka"), zookeeper: commonSettings("zookeeper") };
  const variables = (service: AdoptedService): Entry[] =>
    commonTo(running(service).map((host) => [...(host[service]?.variables ?? [])].filter(isPublicVariable)));
  const ownSettings = (host: DescribedHost, service: AdoptedService): object | undefined =>
    sectionOf(settingsOf(host, service).filter(([key]) => !common[service].some(([name]) => name === key)));
  const hostEntries = hosts.map((host) => ({
    id: host.id,
    address: host.address,
    ssh: host.sshHost === host.address ? undefined : host.sshHost,
    rack: host.kafka?.settings.get("broker.rack")?.trim(),
    brokers: host.kafka === undefined ? 0 : undefined,
    zookeeper: host.zookeeper !== undefined,
    settings: ownSettings(host, "kafka"),
    zookeeperSettings: ownSettings(host, "zookeeper"),
  }));
  const withheld = ADOPTED_SERVICES.flatMap((service) => {
    const written = new Map(variables(service));
    return running(service).flatMap((host) => [
      ...[...(host[service]?.settings ?? [])]
        .filter((entry) => !isPublicSetting(entry))
        .map(([key]) => key)
        .filter(isWellFormed),
      ...[...(host[service]?.variables.keys() ?? [])].filter((name) => !written.has(name)),
      ...(host[service]?.environmentFiles ?? []).map((path) => `EnvironmentFile=${path}`),
    ]);
  });
  return [
    INTRODUCTION,
    paragraph("To replace a server, change its address and keep its id.", { hosts: hostEntries }),
    zookeeperIdOffset !== 0 && paragraph("A member's myid is its host's id plus this.", { zookeeperIdOffset }),
    paragraph("How to log in. The user must be root, or able to use sudo.", {
      ssh: { user: answers.sshUser, key: answers.sshKey, options: answers.sshOptions },
    }),
    paragraph("The services' user, their directories and their ports.", { user, paths, ports }),
    paragraph("The servers' settings, with the defaults that they rely on where deploy has others.", {
      settings: sectionOf(common.kafka) ?? {},
      zookeeperSettings: sectionOf(common.zookeeper) ?? {},
    }),
    paragraph("The units' variables.", {
      environment: { kafka: sectionOf(variables("kafka")), zookeeper: sectionOf(variables("zookeeper")) },
    }),
    withheld.length > 0 && WITHHELD + [...new Set(withheld)].map((name) => `#   ${name}\n`).join(""),
    UNSET,
  ]
    .filter((text) => text !== false)
    .join("\n");
}

/** A secret that was pasted on several lines is read as further keys. */
function isWellFormed(key: string): boolean {
  return /^[\w-]+(?:\.[\w-]+)+$/.test(key);
}

function paragraph(comment: string, content: object): string {
  // The file is read with the failsafe schema, in which every value is text and so needs no quotes.
  const asText = (_key: unknown, value: unknown): unknown =>
    typeof value === "number" || typeof value === "boolean" ? String(value) : value;
  return `# ${comment}\n${stringify(content, asText, { schema: "failsafe", lineWidth: 0, blockQuote: false })}`;
}

const INTRODUCTION = `# The cluster as odradek init found it. To see how deploy would take it over, run: odradek deploy --plan
# docs/reference/cluster-file.md describes every key.
`;

const WITHHELD =
  "# These may hold passwords, or differ between the servers. Deploy keeps them as each server has them:\n";

const UNSET = `# A setting that you delete from this file keeps the value that the servers were adopted with.
# To drop that, also name it here.
#unset: [zookeeper.session.timeout.ms]
`;
