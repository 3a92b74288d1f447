import { realpathSync } from "node:fs";
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import { startMemberInThisThread } from "../../run/local-cluster/member-in-this-thread.ts";
import { MemberThread } from "../../run/local-cluster/member-thread.ts";
import type { NodeMember, NodeMemberOptions } from "../../run/local-cluster/node-member.ts";
import type { Brokers } from "../../run/local-cluster/readiness.ts";
import { diagnoseOnSignal } from "../../run/local-cluster/signal-diagnosis.ts";
import { hostClientTest, withHostAddresses } from "../../run/container/host-clients.ts";
import { HOST_LISTENER } from "../../run/container/listeners.ts";
import { podReadiness } from "../../run/container/pod-readiness.ts";
import { translate, type BrokerPlan, type ContainerPlan } from "../../run/container/translate.ts";
import type { Logger } from "../../host/log.ts";
import type { RealHost } from "../../host/real/host.ts";
import { logStyleOf } from "../../host/real/log-settings.ts";
import { REDIRECTS_VARIABLE } from "../../host/real/http/redirects.ts";
import type { Broker } from "../../kafka/broker/broker.ts";
import { loadBrokerConfig, type LoadedBroker } from "../../kafka/config/load.ts";
import type { Address } from "../../lib/network/address.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { monitoringWarnings } from "../../lib/java/java-monitoring.ts";
import { ObservedBroker } from "../../run/node/observed-broker.ts";
import { runNode } from "../../run/node/run-node.ts";
import { readIdentity } from "../../registry/identity.ts";
import { listenForRegistry } from "../../registry/listener.ts";
import { DEFAULT_TOPIC } from "../../registry/messages.ts";
import { loadZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { loadMemberConfig } from "../../zookeeper/config/load.ts";
import { securityOf } from "../connection/client-security.ts";
import { ownListener } from "../../run/node/installed/client.ts";
import { localAddress, nodePropertiesOf } from "../../run/node/installed/files.ts";
import { serveConsole } from "../odradek/console/console-server.ts";
import { fail, serverHost, type Running } from "../server/process.ts";
import { publishRedirects, reachingItself, whenAddressIsFree } from "./addresses.ts";
import { linkConfig, loadConfig, prepareDirectory, withVariableNames, writeConfig, writeMembership } from "./files.ts";
import { groupCheck, serveHealth } from "./health.ts";
import { coreLimit, inspectContainer } from "./machine.ts";
import { waitUntilSpare } from "./safe-stop.ts";
import { receiveFiles, shareWithGroup, withCopies, withFiles, type PreparedFiles } from "./server-user.ts";
import { announceStart, holdControllerPorts, nameProcess } from "./stand-ins.ts";
import { createTopics } from "./topics.ts";
import { storeScramUsers } from "./users.ts";
import { mountOf } from "./mounts.ts";

interface PlannedContainer extends Pick<Awaited<ReturnType<typeof inspectContainer>>, "network"> {
  readonly plan: ContainerPlan;
  readonly files: PreparedFiles | undefined;
}

async function planContainer(): Promise<PlannedContainer> {
  const { machine, network } = await inspectContainer();
  const files = receiveFiles();
  const plan = files === undefined ? translate(machine) : withCopies(translate(withFiles(machine, files)), files);
  return { plan, network, files };
}

/** Starts what the container's environment asks for. `signal` aborts when the container is asked to stop. */
export async function runContainer(signal: AbortSignal, askedAgain: AbortSignal): Promise<Running> {
  const { plan, network, files } = await planContainer();
  const shareFiles = (): void => {
    if (files !== undefined) shareWithGroup(plan.runDirectory);
  };
  // The servers take no redirects from the file.
  Object.assign(process.env, plan.environment, { [REDIRECTS_VARIABLE]: "" });
  nameProcess(plan);
  const real = serverHost();
  const host = { ...real, threads: { ...real.threads, cores: Math.min(real.threads.cores, coreLimit()) } };
  const log = host.log.child("container");
  const diagnosed = diagnoseOnSignal(log);
  log.info("Starting", {
    roles: [plan.broker && "broker", plan.member && "member"].filter(Boolean).join(","),
    data: plan.dataDirectories.join(","),
    user: process.getuid?.(),
    cores: host.threads.cores,
    heapMiB: Math.round(getHeapStatistics().heap_size_limit / 2 ** 20),
  });
  for (const notice of plan.notices) log.info(notice);
  for (const warning of plan.warnings) log.warn(warning);
  for (const warning of monitoringWarnings(process.env, plan.broker === undefined ? "member" : "broker"))
    log.warn(warning);
  const loaded = await prepare(host, plan);
  await holdControllerPorts(host, plan);

  const checks: Parts["checks"] = [];
  let isStarted = false;
  let asPod: ReturnType<typeof podReadiness> | undefined;
  await serveHealth(`${plan.runDirectory}/${plan.broker === undefined ? "member" : "broker"}.sock`, async () => {
    let reason: string | undefined;
    for (const check of checks) reason ??= await check();
    if (signal.aborted) return "it is stopping";
    if (!isStarted) return reason ?? "it is starting";
    return asPod === undefined ? reason : asPod(reason);
  });
  shareFiles();
  const stops: Parts["stops"] = [];
  const { broker } = plan;
  const brokerHost = broker?.mayBeAlone === true && loaded !== undefined ? reachingItself(host, loaded.config) : host;
  const node = runNode({
    member: () => startMember(host, plan, checks),
    async broker(member) {
      if (member !== undefined) diagnosed.push(member);
      if (broker === undefined || loaded === undefined) return undefined;
      if (broker.scramUsers.length > 0) await storeScramUsers(host, loaded, broker.scramUsers);
      const { path, sharedListener: shared } = broker;
      return whenAddressIsFree(host, loaded.config, signal, () =>
        ObservedBroker.start(
          { ...brokerHost, log: brokerLog(host.log, broker) },
          path,
          [],
          member === undefined ? [] : [member],
          signal,
          {
            wrapRoutes: (routes) =>
              shared === undefined ? routes : withHostAddresses(routes, shared, hostClientTest(network)),
            hasTemporaryLogs: loaded.config.logDirs.every((each) => mountOf(realpathSync(each)).isTemporary),
          },
        ),
      );
    },
  });
  const stop = async (): Promise<void> => {
    for (const each of stops.splice(0).toReversed()) await each();
    await node.stop(true, askedAgain);
    log.info("Stopped");
  };
  try {
    const running = (await node.broker)?.broker;
    if (running !== undefined && broker !== undefined && loaded !== undefined) {
      diagnosed.push({ name: "broker", observe: () => running });
      checks.push(() => running.unready && `the broker: ${running.unready}`);
      if (broker.isPod) asPod = podReadiness(running);
      publishRedirects(plan.runDirectory, loaded.config);
      await serveBeside(
        brokerHost,
        running,
        { ...broker, loaded, runDirectory: plan.runDirectory },
        { checks, stops, signal },
      );
      const access = (): Promise<Brokers> => ownBrokers(brokerHost, loaded, running);
      if (broker.checksGroups) checks.push(groupCheck(brokerHost, loaded.config.offsetsTopicReplicationFactor, access));
      const { stopWaitMs: waitMs } = broker;
      if (waitMs !== undefined) {
        const zookeeperSecurity = await loadZooKeeperSecurity(host, loaded.static, loaded.environment ?? {});
        const own = { ...(await access()), zookeeperSecurity, id: running.brokerId, waitMs };
        stops.push(() => waitUntilSpare(brokerHost, loaded.config, own, askedAgain));
      }
      announceStart(plan, running.brokerId);
    }
    shareFiles();
  } catch (error) {
    await stop();
    throw error;
  }
  isStarted = true;
  return { stop };
}

interface Parts {
  /** Each says why its part is not ready. */
  readonly checks: (() => Promise<string | undefined> | string | undefined)[];
  /** Of what runs beside the broker. They run last to first. */
  readonly stops: (() => Promise<void>)[];
  readonly signal: AbortSignal;
}

/** Writes and checks the files before any server starts. */
async function prepare(host: RealHost, plan: ContainerPlan): Promise<LoadedBroker | undefined> {
  const { broker, member } = plan;
  writeConfig(plan);
  try {
    linkConfig(plan.runDirectory);
  } catch (error) {
    if (!isOperational(error)) throw error;
    host.log.warn(`Commands in this container need --dir ${plan.runDirectory}`, { error: toError(error).message });
  }
  const loaded = broker && (await loadConfig(broker, (path) => loadBrokerConfig(host.disk, path, [], process.env)));
  for (const directory of plan.dataDirectories) prepareDirectory(directory);
  if (member !== undefined) {
    writeMembership(member);
    const { warnings } = await loadConfig(member, (path) => loadMemberConfig(host.disk, path));
    for (const warning of warnings) host.log.warn(withVariableNames(member, warning));
  }
  return loaded;
}

/** Beside a broker, a member that other nodes wait for has a thread of its own. The broker's endpoint serves its metrics. */
async function startMember(
  host: RealHost,
  plan: ContainerPlan,
  checks: Parts["checks"],
): Promise<NodeMember | undefined> {
  if (plan.member === undefined) return undefined;
  const options = { zookeeperProperties: plan.member.path, areWarningsLogged: true };
  const needsThread = plan.broker !== undefined && plan.member.voters.length > 1;
  const member = await (needsThread ? startThread(host, options) : startMemberInThisThread(host, options));
  checks.push(async () => {
    const unready = await member.unready();
    return unready && `the member: ${unready}`;
  });
  return member;
}

async function startThread(host: RealHost, options: NodeMemberOptions): Promise<MemberThread> {
  const thread = await MemberThread.start(host.log, { ...options, logStyle: logStyleOf(process.env, 1) });
  void thread.ended.then((code) => thread.isClosing || process.exit(code === 0 ? 1 : code));
  return thread;
}

/** Creates the declared topics, and serves the schema registry and the console. */
async function serveBeside(
  host: RealHost,
  broker: Broker,
  plan: BrokerPlan & { readonly loaded: LoadedBroker; readonly runDirectory: string },
  { checks, stops, signal }: Parts,
): Promise<void> {
  const { loaded, runDirectory } = plan;
  const log = host.log.child("container");
  const { bootstrap, nodeProperties } = ownAccess(loaded, broker);
  if (plan.topics.length > 0) {
    let unready: string | undefined = "the declared topics are being created";
    checks.push(() => unready);
    createTopics(host, await ownBrokers(host, loaded, broker), plan, signal, (reason) => (unready = reason)).catch(
      fail,
    );
  }
  const isSecure = nodeProperties.has("security.protocol");
  if (plan.registryPort !== undefined) {
    const followsBrokers = loaded.config.offsetsTopicPreferredReplicas > loaded.config.offsetsTopicReplicationFactor;
    const registry = await listenForRegistry({
      host: "0.0.0.0",
      ports: [plan.registryPort],
      warn: (line) => log.warn(line),
      settings: {
        bootstrap,
        logLevel: "info",
        properties: [...nodeProperties],
        environment: {},
        topic: DEFAULT_TOPIC,
        replicationFactor: followsBrokers ? undefined : loaded.config.offsetsTopicReplicationFactor,
        identity: isSecure ? await readIdentity(host, nodeProperties) : undefined,
        anonymous: isSecure ? "none" : "write",
        allowedHosts: undefined,
      },
    });
    // Its process starts at the first request, when the other brokers are there too.
    stops.push(() => registry.close());
    log.info("Serving the schema registry", { port: plan.registryPort });
  }
  if (plan.console === undefined) return;
  try {
    const server = await serveConsole({
      ...plan.console,
      host: "0.0.0.0",
      bootstrap,
      nodeProperties,
      zookeeper: loaded.config.zookeeperConnect,
      registry:
        plan.registryPort === undefined || isSecure ? undefined : { url: `http://127.0.0.1:${plan.registryPort}` },
      tokenFile: () => `${runDirectory}/console.token`,
      warn: (line) => log.warn(line),
    });
    stops.push(() => server.close());
    log.info("Serving the console", { port: plan.console.port, tokenFile: server.tokenFile });
  } catch (error) {
    log.warn("Running without the console: see ODRADEK_CONSOLE_PORT and ODRADEK_CONSOLE_TOKEN", {
      error: toError(error).message,
    });
  }
}

/** Its warnings name the variables. It omits that the broker cannot reach the host's address, which is expected. */
function brokerLog(log: Logger, plan: BrokerPlan): Logger {
  return {
    debug: (message, fields) => log.debug(message, fields),
    info: (message, fields) => log.info(message, fields),
    warn(message, fields) {
      const advertised = fields?.["advertised"];
      if (typeof advertised === "string" && advertised.startsWith(`${HOST_LISTENER}:`)) return;
      log.warn(withVariableNames(plan, message), fields);
    },
    error: (message, fields) => log.error(message, fields),
    child: (component) => brokerLog(log.child(component), plan),
  };
}

async function ownBrokers(host: RealHost, loaded: LoadedBroker, broker: Broker): Promise<Brokers> {
  const { bootstrap, nodeProperties } = ownAccess(loaded, broker);
  const err = (line: string): void => host.log.child("container").warn(line);
  return { bootstrap, security: await securityOf({ nodeProperties }, { host, err }) };
}

/** Through the inter-broker listener, whose addresses work inside the container. */
function ownAccess(
  { config, jaasFile }: LoadedBroker,
  broker: Broker,
): { bootstrap: Address[]; nodeProperties: ReadonlyMap<string, string> } {
  const name = config.interBrokerListenerName;
  const listener =
    config.interBrokerSecurityProtocol === "PLAINTEXT"
      ? config.listeners.find(({ listenerName }) => listenerName === name)
      : ownListener(config);
  const port = listener?.port || broker.ports.get(name);
  const node = { broker: { file: "", config, jaasFile, errors: [], warnings: [] }, member: undefined };
  return {
    bootstrap: [localAddress({ host: listener?.host ?? "", port: port ?? 0 })],
    nodeProperties: nodePropertiesOf([node]),
  };
}
