import { spawn } from "node:child_process";
import fs from "node:fs";
import process from "node:process";
import { holdsCluster, openCluster } from "../../../run/local-cluster/cluster-directory.ts";
import { alreadyRunning, ClusterLock, runningCluster } from "../../../run/local-cluster/cluster-lock.ts";
import type { Cluster } from "../../../run/local-cluster/cluster.ts";
import { localHome } from "../../../run/local-cluster/home.ts";
import { clientsDirectory } from "../../../run/local-cluster/layout.ts";
import { openNodeLog } from "../../../run/local-cluster/node-log.ts";
import { describeExit, type ProcessExit } from "../../../run/local-cluster/process-exit.ts";
import { whenInSync, whenMembersJoined, whenReady } from "../../../run/local-cluster/readiness.ts";
import { adminAccess, adminConfigOf, refreshCredentials } from "../../../run/local-cluster/security.ts";
import { loadSetup } from "../../../run/local-cluster/setup.ts";
import { Supervisor, type SupervisorEvent, type SupervisorOptions } from "../../../run/local-cluster/supervisor.ts";
import { checkSystem } from "../../../run/local-cluster/system.ts";
import type { RealHost } from "../../../host/real/host.ts";
import { toolHost } from "../../../host/real/tool-host.ts";
import { absolutePath } from "../../../host/real/system.ts";
import { acceptTermination, signalChild } from "../../../host/real/process/terminate.ts";
import type { NewTopic } from "../../../kafka/client/admin/cluster-admin.ts";
import { formatAddress, type Address } from "../../../lib/network/address.ts";
import { BUILD } from "../../../lib/build.ts";
import { OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { formatted, multiline, type Printable } from "../../../lib/text/printable.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import type { RegistryListener } from "../../../registry/listener.ts";
import { SCHEMAS_TOPIC } from "../../../schemas/topic.ts";
import { clientPaths } from "../../../run/node/security/client-files.ts";
import type { SupervisedFaults } from "../console/console-faults.ts";
import { SupervisedNodes } from "../console/console-nodes.ts";
import { consoleLine, serveConsole, type ConsoleServer } from "../console/console-server.ts";
import { publishFaultAddress, removeFaultAddress } from "./fault-address.ts";
import { registryOf } from "../../connection/registry-address.ts";
import { expectFree, expectNewPortsFree } from "./up-ports.ts";
import type { UpRegistryOptions } from "./up-registry.ts";
import { parseSettings, withSettings } from "./up-settings.ts";
import { declareTopics } from "./up-topics.ts";
import { ExitCode, type CommandIo } from "../../io/command-io.ts";

/** The flags; undefined if not given. */
export interface UpOptions extends UpRegistryOptions {
  readonly dir: string;
  readonly nodes?: number;
  readonly kafkaPort?: number;
  readonly zookeeperPort?: number;
  readonly quorumPort?: number;
  readonly electionPort?: number;
  readonly metricsPort?: number;
  readonly freePorts?: boolean;
  readonly host?: string;
  readonly advertise?: string;
  readonly secure?: boolean;
  readonly console?: boolean;
  readonly consolePort?: number;
  readonly consoleHost?: string;
  readonly consoleAllowHost?: readonly string[];
  readonly consoleBasePath?: string;
  readonly consoleReadOnly?: boolean;
  readonly detach?: boolean;
  readonly json?: boolean;
  readonly ephemeral?: boolean;
  readonly keep?: string;
  readonly set?: readonly string[];
  readonly faults?: boolean;
  readonly topic?: readonly NewTopic[];
  readonly apply?: string;
  /** Not a flag: stops the cluster, as a signal does. */
  readonly until?: AbortSignal;
  /** Not a flag. */
  readonly spawned?: SupervisorOptions["spawned"];
}

/** What `up --json` prints, and what a detached supervisor sends to its parent. */
export interface ReadyReport {
  readonly readyMs: number;
  readonly build: string;
  /** For the --dir of other commands. */
  readonly directory: string;
  readonly kafka: readonly string[];
  readonly zookeeper: readonly string[];
  /** The console's URL, or null if there is none. */
  readonly console: string | null;
  readonly consoleTokenFile?: string | undefined;
  /** The schema registry's URL, or null if there is none. */
  readonly registry: string | null;
  /** The paths of the administrator's client files and of the CA's certificate, if the cluster is secure. */
  readonly clientFiles?: ReturnType<typeof clientPaths> | undefined;
  readonly pids: { readonly up: number; readonly nodes: Readonly<Record<string, number>> };
}

/** Runs a cluster until SIGINT or SIGTERM, and then stops it cleanly. Resolves with the exit code. */
export async function up(options: UpOptions, io: CommandIo): Promise<number> {
  const startedMs = performance.now();
  checkSystem();
  acceptTermination();
  const host = toolHost();
  const directory = absolutePath(options.dir);
  const settings = parseSettings(options.set ?? []);
  await expectNewPortsFree(directory, options);
  // Lock before writing, because another process may be creating the same cluster.
  const lock = await ClusterLock.take(host.disk, directory);
  try {
    const isNew = !(await holdsCluster(directory));
    const cluster = await withSettings(await openCluster(directory, options), settings);
    for (const warning of cluster.warnings) io.err(warning);
    await expectFree(
      cluster.nodes.flatMap(({ listens }) => listens),
      { isNew: false },
    );
    await refreshCredentials(cluster, Date.now(), io.err);
    if (options.registry !== true && hasSchemas(cluster)) warn(WITHOUT_REGISTRY, io);
    return await supervise(cluster, { startedMs, isNew, host, lock, options, io });
  } finally {
    await lock.release();
  }
}

const WITHOUT_REGISTRY = "starting without a schema registry, although this cluster has had one: add --registry";

/** A registry creates its topic when it first starts. */
function hasSchemas({ logDirs }: Cluster): boolean {
  return logDirs.some((directory) => fs.existsSync(`${directory}/${SCHEMAS_TOPIC}-0`));
}

/** A start that is ended after this long is explained by the nodes' last log lines. */
const STALLED_START_MS = 5000;
const STALLED_LINES = 20;

interface Supervision {
  readonly startedMs: number;
  readonly isNew: boolean;
  readonly host: RealHost;
  readonly lock: ClusterLock;
  readonly options: UpOptions;
  readonly io: CommandIo;
}

async function supervise(
  cluster: Cluster,
  { startedMs, isNew, host, lock, options, io }: Supervision,
): Promise<number> {
  const { directory, nodes } = cluster;
  const say = options.json === true ? (): void => undefined : io.out;
  const access = await adminAccess(host, cluster);
  const { security } = access;
  const setup = await loadSetup(host, cluster, options.apply, options.topic ?? []);
  for (const warning of setup.warnings) warn(warning, io);
  const givenUp = new Set<number>();
  const { promise: failed, reject: fail } = Promise.withResolvers<never>();
  const supervision: SupervisorOptions = {
    nodes,
    restarts: true,
    spawned: options.spawned,
    onEvent: (event) => {
      const line = describe(event);
      if (line !== undefined) (event.kind === "died" ? io.err : say)(line);
      lock.publish(supervisor.pids);
      control.observe(event);
      if (event.kind === "starting") givenUp.delete(event.node);
      if (event.kind === "died" && event.restartInMs === undefined) givenUp.add(event.node);
      // The others would wait for a quorum that never comes.
      if (givenUp.size * 2 >= nodes.length)
        fail(
          new OperationalError(
            "ERR_NODE",
            nodes.length === givenUp.size
              ? "no node is left"
              : `${givenUp.size} of ${nodes.length} nodes keep failing and the others have no quorum: stopping the cluster`,
          ),
        );
    },
  };
  const isDisposable = options.ephemeral === true && options.keep === undefined;
  const kit = options.faults === true ? await import("../console/console-faults.ts") : undefined;
  const { topics } = setup;
  const faults = kit && new kit.SupervisedFaults(supervision, { host, cluster, security, topics, isDisposable });
  const supervisor = faults?.supervisor ?? new Supervisor(supervision);
  const control = new SupervisedNodes(nodes, supervisor, io.err);
  let webConsole: ConsoleServer | undefined;
  let registry: RegistryListener | undefined;
  const stopping = new AbortController();
  const asked = Promise.race([stopRequests(stopping, options.until, () => void supervisor.kill()), failed]);
  const brokers = { bootstrap: nodes.map(({ kafka }) => kafka), security };
  const members = nodes.map(({ zookeeper }) => zookeeper);
  say(`starting ${nodes.length} nodes in ${directory}`);
  try {
    if (options.registry === true) registry = await openRegistry(cluster, faults, { isNew, options, io });
    await Promise.race([supervisor.start(), asked]);
    const controller = await Promise.race([
      whenReady(host, brokers, stopping.signal, (error) => warnUnreachable(brokers.bootstrap, error, io)),
      asked,
    ]);
    if (!stopping.signal.aborted) await Promise.race([declareTopics(host, brokers, setup), asked]);
    if (!stopping.signal.aborted && isNew) await Promise.race([faults?.untilTopicsKnown(topics), asked]);
    await Promise.race([whenInSync(host, brokers, stopping.signal), asked]);
    await Promise.race([whenMembersJoined(host, members, access, stopping.signal), asked]);
    if (!stopping.signal.aborted) await Promise.race([registry?.start(), asked]);
    if (controller !== undefined && !stopping.signal.aborted) {
      if (options.console !== false) webConsole = await openConsole(cluster, control, faults, options, io);
      if (faults !== undefined && webConsole !== undefined) publishFaultAddress(directory, webConsole);
      announceReady(report(cluster, supervisor, { webConsole, registry }, performance.now() - startedMs), options, io);
    } else if (faults !== undefined && performance.now() - startedMs > STALLED_START_MS)
      // The logs may be removed with the directory.
      for (const line of (await faults.logs(null)).trimEnd().split("\n").slice(-STALLED_LINES)) io.err(line);
    await asked;
    say("stopping");
    // First, so that it starts no node from here on.
    await Promise.all([webConsole?.close(), registry?.close()]);
    await Promise.all([faults?.close(), isDisposable && supervisor.kill()]);
    // The controller stops last, so that it can serve the others' controlled shutdowns.
    await supervisor.stop(async () => {
      const last = await whenReady(host, brokers, AbortSignal.timeout(CONTROLLER_LOOKUP_MS));
      return nodes.find(({ kafka }) => kafka.host === last?.host && kafka.port === last.port)?.id;
    });
    say("stopped");
    return ExitCode.ok;
  } catch (error) {
    await Promise.all([webConsole?.close(), registry?.close()]);
    await Promise.all([faults?.close(), supervisor.kill()]);
    throw error;
  } finally {
    if (faults !== undefined) removeFaultAddress(directory);
    stopping.abort();
  }
}

async function openRegistry(
  cluster: Cluster,
  faults: SupervisedFaults | undefined,
  { isNew, options, io }: Pick<Supervision, "isNew" | "options" | "io">,
): Promise<RegistryListener> {
  // A reset deletes the registry's topic.
  const mayBeNew = isNew || faults !== undefined;
  const { listenForUpRegistry } = await import("./up-registry.ts");
  const listen = (): Promise<RegistryListener> => listenForUpRegistry(cluster, { ...options, mayBeNew }, io.err);
  return faults?.addRegistry(listen) ?? listen();
}

/** The cluster runs without a console rather than not at all, unless its faults need one. */
async function openConsole(
  { directory, nodes, logDirs, isSecure }: Cluster,
  control: SupervisedNodes,
  faults: SupervisedFaults | undefined,
  options: UpOptions,
  io: CommandIo,
): Promise<ConsoleServer | undefined> {
  try {
    return await serveConsole({
      bootstrap: nodes.map(({ kafka }) => kafka),
      zookeeper: nodes.map(({ zookeeper }) => formatAddress(zookeeper)).join(","),
      home: localHome({ directory, logDirs }),
      commandConfig: isSecure ? adminConfigOf(directory) : undefined,
      registry: options.registry === true ? await registryOf({ dir: directory }, toolHost().disk) : undefined,
      nodes: control,
      faults,
      host: options.consoleHost,
      port: options.consolePort,
      allowHost: options.consoleAllowHost,
      basePath: options.consoleBasePath,
      readOnly: options.consoleReadOnly,
      tokenFile: () => absolutePath(directory, "console.token"),
      warn: io.err,
    });
  } catch (error) {
    if (faults !== undefined)
      throw new OperationalError(
        "ERR_CONSOLE",
        `--faults needs the console (${toError(error).message}): ${CONSOLE_ADVICE}`,
      );
    warn(`running without the console (${toError(error).message}): ${CONSOLE_ADVICE}`, io);
    return undefined;
  }
}

const CONSOLE_ADVICE = "see the --console options in odradek up --help";

/**
 * Resolves at the first signal to stop, or at `until`. A second Ctrl-C kills everything. A second SIGTERM does not, so that a second
 * `odradek down` just waits.
 */
function stopRequests(stopping: AbortController, until: AbortSignal | undefined, kill: () => void): Promise<void> {
  let firstMs: number | undefined;
  return new Promise((done) => {
    const onSignal = (signal: NodeJS.Signals): void => {
      const nowMs = performance.now();
      if (firstMs === undefined) {
        firstMs = nowMs;
        stopping.abort();
        done();
      } else if (signal === "SIGINT" && nowMs - firstMs > SAME_SIGNAL_MS) {
        kill();
        process.exit(ExitCode.failed);
      }
    };
    for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
    if (until?.aborted === true) onSignal("SIGTERM");
    until?.addEventListener("abort", () => onSignal("SIGTERM"));
  });
}

/** SIGHUP comes from a closing terminal, and SIGBREAK from Ctrl-Break on Windows. */
export const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK"] as const;

/** How long to look for the controller before stopping. */
const CONTROLLER_LOOKUP_MS = 1000;

/** One Ctrl-C arrives twice: from the terminal, and forwarded by npm. */
const SAME_SIGNAL_MS = 500;

function report(
  cluster: Cluster,
  supervisor: Supervisor,
  { webConsole, registry }: { webConsole: ConsoleServer | undefined; registry: RegistryListener | undefined },
  readyMs: number,
): ReadyReport {
  return {
    readyMs: Math.round(readyMs),
    build: BUILD.build,
    directory: cluster.directory,
    kafka: cluster.nodes.map(({ kafka }) => formatAddress(kafka)),
    zookeeper: cluster.nodes.map(({ zookeeper }) => formatAddress(zookeeper)),
    console: webConsole?.url ?? null,
    consoleTokenFile: webConsole?.tokenFile,
    registry: registry?.url ?? null,
    clientFiles: cluster.isSecure ? clientPaths(clientsDirectory(cluster.directory)) : undefined,
    pids: { up: process.pid, nodes: Object.fromEntries(supervisor.pids) },
  };
}

function announceReady(ready: ReadyReport, options: UpOptions, io: CommandIo): void {
  printReady(ready, options, io);
  sendToParent(ready);
}

/** The brokers also reach each other at these addresses. */
function warnUnreachable(brokers: readonly Address[], error: Error, io: CommandIo): void {
  const line =
    `still waiting: no broker reachable at ${brokers.map(formatAddress).join(", ")} (${plainMessage(error)}). ` +
    "The address in advertised.listeners in each node's server.properties must be reachable from this machine too";
  warn(line, io);
}

function warn(line: string, io: CommandIo): void {
  io.err(line);
  sendToParent(line);
}

/** Sends to the `up --detach` that started this process, if it is still there. */
function sendToParent(said: ReadyReport | string): void {
  if (process.connected) process.send?.(said, undefined, undefined, () => undefined);
}

function printReady(ready: ReadyReport, { json, dir, faults }: UpOptions, io: CommandIo): void {
  if (json === true) return io.out(JSON.stringify(ready));
  io.out(
    `ready in ${(ready.readyMs / 1000).toFixed(1)} s  kafka ${ready.kafka.join(",")}  zookeeper ${ready.zookeeper.join(",")}`,
  );
  if (ready.console !== null) io.out(consoleLine(ready.console, ready.consoleTokenFile));
  if (ready.registry !== null) io.out(`registry ${ready.registry}`);
  const where = `--dir ${shellWord(dir)}`;
  if (faults === true) io.out(`faults are enabled: odradek fault list ${where}`);
  if (ready.clientFiles === undefined) return;
  const { java, javaApplication, librdkafka, kafkajs, ca } = ready.clientFiles;
  io.out("secure: clients need TLS and a login. These files log in as admin, who may do everything:");
  io.out(`  Java, Kafka's scripts  ${java}`);
  io.out(`  Java applications      ${javaApplication}`);
  io.out(`  librdkafka, kcat -F    ${librdkafka}`);
  io.out(`  kafkajs                ${kafkajs}`);
  io.out(`other users log in with SCRAM-SHA-512, trust ${ca}, and may do only what ACLs allow:`);
  io.out(`  odradek users create alice ${where}`);
  io.out(`  odradek acls add --principal alice --producer --topic orders ${where}`);
}

function describe(event: SupervisorEvent): Printable | undefined {
  switch (event.kind) {
    case "starting":
      return undefined;
    case "serving":
      return `node ${event.node} started in ${(event.tookMs / 1000).toFixed(1)} s`;
    case "died": {
      const then =
        event.restartInMs === undefined
          ? "it keeps failing and will not be restarted"
          : event.restartInMs === 0
            ? "restarting it"
            : `restarting it in ${event.restartInMs / 1000} s`;
      return formatted`node ${event.node} died (${multiline(event.how)}): ${then}`;
    }
    case "stopped":
      return `node ${event.node} stopped`;
  }
}

/** Runs `up` in a background process. Resolves when the cluster is ready. */
export async function upDetached(options: UpOptions, args: readonly string[], io: CommandIo): Promise<number> {
  checkSystem();
  const directory = absolutePath(options.dir);
  const running = await runningCluster(directory);
  if (running !== undefined) throw alreadyRunning(directory, running);
  if (options.freePorts !== true) await expectNewPortsFree(directory, options);
  fs.mkdirSync(directory, { recursive: true });
  const logFile = absolutePath(directory, "odradek.log");
  // Append: this start may still be refused, and the log shows how the last run ended.
  const log = openNodeLog(logFile);
  const logStart = fs.fstatSync(log).size;
  const child = spawn(process.execPath, [...process.execArgv, ...args], {
    detached: true,
    stdio: ["ignore", log, log, "ipc"],
  });
  fs.closeSync(log);
  // Interrupting the wait cancels the start.
  for (const signal of STOP_SIGNALS) process.on(signal, () => signalChild(child, "SIGTERM"));
  const outcome = await new Promise<ReadyReport | ProcessExit>((done) => {
    child.on("message", (said) => (typeof said === "string" ? io.err(said) : done(said as ReadyReport)));
    child.once("exit", (code, signal) => done({ code, signal }));
  });
  if ("signal" in outcome) {
    const output = fs.readFileSync(logFile).subarray(logStart).toString().trimEnd();
    if (output !== "") io.err(multiline(output));
    if (output === "" || outcome.signal !== null)
      io.err(`the background process died before the cluster was ready (${describeExit(outcome)})`);
    return ExitCode.failed;
  }
  child.disconnect();
  child.unref();
  printReady(outcome, options, io);
  return ExitCode.ok;
}
