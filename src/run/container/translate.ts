import { parseDeclaredTopic } from "../../admin/declared-topics.ts";
import type { NewTopic } from "../../kafka/client/admin/cluster-admin.ts";
import { splitList } from "../../kafka/config/listeners.ts";
import { isLoopback, type Address } from "../../lib/network/address.ts";
import { OperationalError } from "../../lib/error.ts";
import { JAAS_FILE_PROPERTY } from "../../lib/java/jaas-file.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { readJavaOptions } from "../../zookeeper/config/java-options.ts";
import { secureBroker, setAsideProtocols } from "./broker-security.ts";
import { brokerVariableNear, readBrokerVariables } from "./broker-variables.ts";
import { clientPortOf, replicationOf, setMemoryDefaults, zookeeperOf } from "./defaults.ts";
import { placeData, refuseKraftData } from "./directories.ts";
import { checkGrowth } from "./ensemble-growth.ts";
import type { Given, Roles } from "./given.ts";
import { checkLoneVoter, formattedUsers, replaceKraft, severalVoters, type Kraft } from "./kraft.ts";
import { completeListeners, interBrokerListenerOf, isForBitnami, isSecured, protocolsOf } from "./listeners.ts";
import type { Login } from "./logins.ts";
import type { Machine } from "./machine.ts";
import { acceptsLogins, bypassesBrokerSecurity, secureMember } from "./member-security.ts";
import { memberVariableNear, readMemberVariables } from "./member-variables.ts";
import { readSecurity, securedListeners, type ContainerSecurity } from "./node-security.ts";
import { decideRoles } from "./roles.ts";
import { Variables } from "./variables.ts";

/** What a container runs. */
export interface ContainerPlan {
  /** For generated files. It is in memory, so it is writable under a read-only root and keeps secrets off the disk. */
  readonly runDirectory: string;
  readonly dataDirectories: readonly string[];
  readonly broker: BrokerPlan | undefined;
  readonly member: MemberPlan | undefined;
  readonly security: ContainerSecurity | undefined;
  /** Variables to set before the servers start. */
  readonly environment: Readonly<Record<string, string>>;
  /** Whether the settings were for KRaft mode. */
  readonly isKraft: boolean;
  /** Where KRaft's controller would listen. */
  readonly controllerAddresses: readonly Address[];
  readonly notices: readonly string[];
  readonly warnings: readonly string[];
}

export interface ServerPlan {
  readonly path: string;
  readonly properties: Properties;
  readonly jaas: { readonly path: string; readonly text: string } | undefined;
}

export interface MemberPlan extends ServerPlan {
  /** Undefined leaves the myid file as it is. */
  readonly id: number | undefined;
  readonly voters: readonly number[];
}

export interface BrokerPlan extends ServerPlan {
  /** The listener that serves both the host and other containers. */
  readonly sharedListener: string | undefined;
  /** Whether it is the only broker, as far as the settings tell. */
  readonly isAlone: boolean;
  /** Whether the settings name no other node. */
  readonly mayBeAlone: boolean;
  /** Whether its health check waits a while for enough brokers for groups. */
  readonly checksGroups: boolean;
  /** Whether it is a StatefulSet's pod, whose readiness paces updates and evictions. */
  readonly isPod: boolean;
  /** How long a stop may wait until the cluster can spare this node. */
  readonly stopWaitMs: number | undefined;
  readonly scramUsers: readonly Login[];
  readonly topics: readonly NewTopic[];
  /** Undefined without a schema registry. */
  readonly registryPort: number | undefined;
  readonly console: { readonly port: number; readonly readOnly: boolean; readonly allowHost: string[] } | undefined;
}

const MEMBER_VARIABLE = /^(ZOO_|ZOOKEEPER_|ALLOW_ANONYMOUS_LOGIN$)/;
const BROKER_VARIABLE =
  /^(KAFKA_|ODRADEK_(HOST|CONSOLE|REGISTRY|BROKERS|STOP_WAIT)|ALLOW_PLAINTEXT_LISTENER$|CLUSTER_ID$|\w+_COMMAND$)/;
const ONLY_JAVA = /^(KAFKA|ZOO|ZOOKEEPER)_\w*(JMX|LOG4J|JVM|HEAP|GC_LOG)|^(JMX_PORT|ZOO_LOG_DIR)$/;
/** The servers and commands read these themselves. */
const PASSED_ON = new RegExp(
  "^(KAFKA_OPTS|JVMFLAGS|ODRADEK_(LOG_(LEVEL|FORMAT)|CONSOLE_TOKEN|COMMAND_CONFIG|JAVA_OPTIONS|LAUNCHER_FD|" +
    "PROFILE|REDIRECTS|MEMORY|NOHUP|DETAILED_EXIT_CODES|ALLOW_SYNC_FILE_RANGE|" +
    "CONDA_MIRROR|DISPOSABLE_DIRECTORY|REGISTRY_(URL|LOGIN)|SUDO_PASSWORD))$",
);

/** Translates a container's environment into configuration. Throws ERR_CONFIG, which lists every variable at fault. */
export function translate(machine: Machine): ContainerPlan {
  const variables = new Variables(machine);
  const runDirectory = variables.take("ODRADEK_RUN_DIR")?.value ?? "/dev/shm/odradek";
  const environment = readProcessVariables(variables);
  const [hasBrokerVariable, hasMemberVariable] = [BROKER_VARIABLE, MEMBER_VARIABLE].map(
    (pattern) => variables.unused(pattern).length > 0,
  );
  const [broker, member] = [readBrokerVariables(variables), readMemberVariables(variables)];
  const security = readSecurity(variables, runDirectory);
  const given: Given = {
    variables,
    broker,
    member,
    security,
    namesBroker: hasBrokerVariable === true || broker.properties.size > 0 || security !== undefined,
    namesMember: hasMemberVariable === true || member.properties.size > 0 || security !== undefined,
  };
  const metadataDirectory = broker.get("metadata.log.dir");
  if (metadataDirectory !== undefined)
    refuseKraftData(variables, broker.originOf("metadata.log.dir"), metadataDirectory);
  const votersOrigin = severalVoters(given);
  const kraft = replaceKraft(given);
  const roles = decideRoles(given, kraft);
  // An engine passes the names of stopped containers to the outside DNS. If that is silent, each look-up would take one
  // of the few threads for the usual 10 s, and a node that returns would be found late.
  if (roles.servers.length > 1)
    environment["RES_OPTIONS"] = machine.environment["RES_OPTIONS"] ?? "timeout:1 attempts:2";
  const dataDirectories = placeData(given, roles);
  if (votersOrigin !== undefined) checkLoneVoter(given, roles, votersOrigin);
  const context = { ...given, roles, kraft, environment, directory: `${runDirectory}/config` };
  const memberPlan = roles.hasMember ? planMember(context) : undefined;
  const brokerPlan = roles.hasBroker ? planBroker(context) : undefined;

  for (const [role, runs, settings, pattern] of [
    ["broker", roles.hasBroker, broker, BROKER_VARIABLE],
    ["member", roles.hasMember, member, MEMBER_VARIABLE],
  ] as const) {
    if (runs) continue;
    const origins = [...settings.properties.values()].map(({ origin }) => origin).filter((each) => pattern.test(each));
    const names = [...origins, ...variables.takeAll(pattern).map(({ name }) => name)];
    const ownNames = role === "member" ? names.filter((name) => !name.endsWith("_SERVERS")) : names;
    variables.setAside(ownNames, `this container runs no ${role} (see ODRADEK_ROLES)`);
  }
  variables.reportUnused((name) => brokerVariableNear(name) ?? memberVariableNear(name));
  if (machine.mountPoints.has("/docker-entrypoint-initdb.d"))
    variables.setAside(["/docker-entrypoint-initdb.d"], "its scripts are not run; run them from another container");
  variables.throwIfRefused();
  const { notices, warnings } = variables;
  return {
    runDirectory,
    dataDirectories,
    broker: brokerPlan,
    member: memberPlan,
    security,
    environment,
    isKraft: kraft !== undefined,
    controllerAddresses: kraft?.controllerAddresses ?? [],
    notices,
    warnings,
  };
}

function readProcessVariables(variables: Variables): Record<string, string> {
  const environment = Object.fromEntries(variables.takeAll(PASSED_ON).map(({ name, value }) => [name, value]));
  const level = variables.take("KAFKA_LOG4J_ROOT_LOGLEVEL", "ZOOKEEPER_LOG4J_ROOT_LOGLEVEL", "ZOO_LOG_LEVEL");
  const levels: Record<string, string> = { trace: "debug", all: "debug", fatal: "error", off: "error" };
  const word = level?.value.trim().toLowerCase() ?? "";
  if (/^(debug|info|warn|error)$/.test(word) || Object.hasOwn(levels, word))
    environment["ODRADEK_LOG_LEVEL"] ??= levels[word] ?? word;
  else if (level !== undefined) variables.setAside([level.name], "expected DEBUG, INFO, WARN or ERROR");
  environment["ODRADEK_LOG_FORMAT"] ??= "text";
  const setAside = (pattern: RegExp, reason: string): void =>
    variables.setAside(
      variables.takeAll(pattern).map(({ name }) => name),
      reason,
    );
  setAside(ONLY_JAVA, "there is no JVM here, so only -D options can apply, and memory follows the container's limit");
  setAside(/^KAFKA_CONFLUENT_(?!.*(AUTHORIZER|SECURITY|METADATA_SERVER))/, "these configure Confluent's additions");
  return environment;
}

interface Context extends Given {
  readonly roles: Roles;
  readonly kraft: Kraft | undefined;
  readonly environment: Record<string, string>;
  /** For the generated files. */
  readonly directory: string;
}

function planMember(context: Context): MemberPlan {
  const { variables, broker, member, security, roles, kraft, namesBroker, environment, directory } = context;
  // With an embedded member, the JVM options are the broker's.
  const options = roles.isEmbedded ? [] : readJavaOptions({ ...variables.machine.environment, ...environment });
  for (const [key, { value, origin }] of options) member.setDefault(key, value, origin);
  const jaasPath = `${directory}/member.jaas`;
  const text = secureMember(variables, member, jaasPath);
  if (roles.servers.length <= 1 && /^(ODRADEK|KAFKA)_/.test(member.originOf("server.1"))) member.remove("server.1");
  member.complete("member", { security, member: { client: clientPortOf(member, security !== undefined) } });
  // A container without settings may stand in for a ZooKeeper image, so only a broker's settings hide the member.
  // A member with settings of its own is hidden only to protect a secured broker.
  const shouldHide = roles.isEmbedded ? namesBroker && kraft?.isShared !== true : bypassesBrokerSecurity(context);
  const isPrivate = shouldHide && roles.hasBroker && roles.servers.length === 0 && !broker.has("zookeeper.connect");
  for (const port of isPrivate ? ["clientPort", "secureClientPort"] : [])
    if (member.has(port)) member.setDefault(`${port}Address`, "127.0.0.1");
  if (expectsAdminServer(context)) {
    member.setDefault("admin.enableServer", "true");
    member.setDefault("admin.serverAddress", "127.0.0.1");
  }
  return {
    path: `${directory}/zookeeper.properties`,
    properties: member.properties,
    jaas: text === undefined ? undefined : { path: jaasPath, text },
    id: roles.memberId,
    voters: checkGrowth(context, roles),
  };
}

/** The ZooKeeper images serve it by default, and health checks ask it. Its port must be free. */
function expectsAdminServer({ variables, member, roles, security }: Context): boolean {
  if (roles.hasBroker || security !== undefined || variables.machine.hasHostNetwork) return false;
  if (variables.has(/^ODRADEK_(ROLES|SERVERS)$/) && !variables.has(MEMBER_VARIABLE)) return false;
  return ![...member.properties.values()].some(({ key, value }) => /\badmin\./.test(key) || /\b8080\b/.test(value));
}

function planBroker(context: Context): BrokerPlan {
  const { variables, broker, member, roles, kraft, environment, directory } = context;
  const { machine } = variables;
  const statedBrokers = variables.count("ODRADEK_BROKERS");
  const isAlone = roles.hasMember && roles.servers.length <= 1 && (statedBrokers ?? 1) === 1;
  // Only cp-kafka derives the listeners from the advertised ones, and its users count on three replicas.
  const isConfluent = !broker.has("listeners") && broker.has("advertised.listeners") && !isForBitnami(variables);
  const ownServer = roles.hasMember ? roles.servers.find(({ id }) => id === roles.memberId) : undefined;
  const name = ownServer === undefined || ownServer.host === "0.0.0.0" ? machine.name : ownServer.host;
  const sharedListener = completeListeners(variables, broker, { name, isAlone });
  const security = secureBroker(context, { ...machine.environment, ...environment });
  const jaas =
    security.jaasText === undefined ? undefined : { path: `${directory}/broker.jaas`, text: security.jaasText };
  const jaasPath = jaas?.path ?? security.jaasPath;
  const addOption = (option: string): void => {
    environment["ODRADEK_JAVA_OPTIONS"] = `${environment["ODRADEK_JAVA_OPTIONS"] ?? ""} "-D${option}"`;
  };
  if (jaasPath !== undefined) addOption(`${JAAS_FILE_PROPERTY}=${jaasPath}`);
  const hasOwnMembers = roles.hasMember || roles.servers.length > 0;
  // With a Client section in its JAAS file, the broker would try to log in to members that have no users.
  if (security.hasJaasFile && hasOwnMembers && !broker.has("zookeeper.connect") && !acceptsLogins(member))
    addOption("zookeeper.sasl.client=false");

  const isSizeKnown = kraft === undefined ? hasOwnMembers : roles.hasMember;
  const brokers = isSizeKnown ? Math.max(roles.servers.length, 1) : isConfluent ? 3 : undefined;
  broker.complete("broker", {
    security: context.security && { ...context.security, listeners: securedListeners(variables, broker) },
    broker: {
      zookeeper: zookeeperOf(context, roles),
      replication: replicationOf(context, statedBrokers ?? brokers, hasOwnMembers && kraft === undefined),
      isAlone,
    },
  });
  const address = member.get("clientPortAddress") ?? member.get("secureClientPortAddress") ?? "";
  if (hasOwnMembers && bypassesBrokerSecurity(context) && !isLoopback(address))
    variables.warnings.push(
      "The brokers are secured, but their members accept anyone who reaches port 2181: secure them with ZOOKEEPER_* variables",
    );
  if (machine.memoryBytes !== undefined) setMemoryDefaults(broker, machine.memoryBytes);
  setAsideProtocols(variables, broker);
  return {
    path: `${directory}/server.properties`,
    properties: broker.properties,
    jaas,
    sharedListener,
    isAlone,
    mayBeAlone: roles.servers.length <= 1 && (statedBrokers ?? 1) === 1,
    // The stated brokers may each be started only when the one before is healthy.
    checksGroups: statedBrokers === undefined,
    isPod: variables.take("ODRADEK_NODE_ID")?.value === "ordinal",
    stopWaitMs: readStopWaitMs(variables),
    scramUsers: [...formattedUsers(variables), ...security.scramUsers],
    topics: readTopics(variables),
    console: readConsole(context),
    registryPort: readRegistryPort(context),
  };
}

function readStopWaitMs(variables: Variables): number | undefined {
  const seconds = variables.count("ODRADEK_STOP_WAIT_SECONDS");
  return seconds === undefined ? undefined : seconds * 1000;
}

function readTopics(variables: Variables): NewTopic[] {
  const separator = variables.take("KAFKA_CREATE_TOPICS_SEPARATOR")?.value.replace(/^\$?'\\n'$|^\\n$/, "\n") ?? ",";
  const declared = (variables.take("KAFKA_CREATE_TOPICS")?.value ?? "").split(separator);
  return declared.flatMap((text) => {
    try {
      return text.trim() === "" ? [] : [parseDeclaredTopic(text.trim())];
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return variables.refuse("KAFKA_CREATE_TOPICS", error.message) ?? [];
    }
  });
}

function readRegistryPort({ variables, broker }: Context): number | undefined {
  const port = variables.port("ODRADEK_REGISTRY_PORT");
  if (!(variables.flag("ODRADEK_REGISTRY") ?? port !== undefined)) return undefined;
  if (!isSecured(broker) || protocolsOf(broker).get(interBrokerListenerOf(broker)) === "SASL_SSL") return port ?? 8081;
  return variables.refuse(
    "ODRADEK_REGISTRY",
    "beside a secured broker, the registry takes its TLS and logins from the inter-broker listener: " +
      "make that SASL_SSL, or run odradek registry in another container",
  );
}

/** It acts with the broker's own rights, so a secured broker has one only on request. */
function readConsole({ variables, broker }: Context): BrokerPlan["console"] {
  // On the host's network, a file for another image must open only the ports that it names.
  const isUnwanted =
    variables.machine.hasHostNetwork &&
    variables.has(/^KAFKA_|^ALLOW_PLAINTEXT_LISTENER$/) &&
    !variables.has(/^ODRADEK_CONSOLE/);
  if (isUnwanted && !isSecured(broker))
    variables.notices.push("The console is off, because this is the host's network: set ODRADEK_CONSOLE=true for it");
  const settings = {
    port: variables.port("ODRADEK_CONSOLE_PORT") ?? 8080,
    readOnly: variables.flag("ODRADEK_CONSOLE_READ_ONLY") === true,
    allowHost: splitList(variables.take("ODRADEK_CONSOLE_ALLOW_HOSTS")?.value ?? ""),
  };
  return (variables.flag("ODRADEK_CONSOLE") ?? !(isSecured(broker) || isUnwanted)) ? settings : undefined;
}
