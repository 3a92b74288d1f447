import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { InvalidArgumentError, type Command } from "commander";
import type { ClusterTarget } from "../../../admin/health/target.ts";
import { BASE_PATH_LENGTH_MAX, parseBasePath } from "../../../console/base-path.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { errorCode, isOperational, OperationalError, toError, UsageError } from "../../../lib/error.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import {
  nodePropertiesOf,
  installationDirectory,
  loadNode,
  localNodeFiles,
  targetOf,
} from "../../../run/node/installed/files.ts";
import { collect, type RunAdmin } from "../cluster-command.ts";
import { consoleLine, DEFAULT_CONSOLE_PORT, serveConsole } from "./console-server.ts";
import { ExitCode } from "../../io/command-io.ts";
import { addSubjectOptions, requireTarget, subjectOf, subjectOptions, type SubjectOptions } from "../subject.ts";
import { addRegistryAddressOptions, registryOf, type RegistryOptions } from "../../connection/registry-address.ts";
import { BrokerProbes } from "../../../admin/health/survey-brokers.ts";
import { mayBeSupervised } from "../../../run/local-cluster/cluster-lock.ts";
import { absenceLines, expectedIn, type Home } from "../../../run/local-cluster/home.ts";
import { homeOf } from "../../connection/subject-home.ts";
import { profileHome } from "../../profiles/store.ts";

const PROBE_MS_MAX = 1000;

interface ConsoleOptions extends SubjectOptions, Pick<RegistryOptions, "registry" | "registryCa"> {
  readonly host?: string;
  readonly port?: number;
  readonly allowHost?: readonly string[];
  readonly basePath?: string;
  readonly readOnly?: boolean;
  readonly json?: boolean;
}

/** Declares the console's options. `odradek up` has them with the prefix `console-`. */
export function addConsoleOptions(command: Command, prefix: "" | "console-"): Command {
  return command
    .option(
      `--${prefix}port <port>`,
      `the console's port (default: ${DEFAULT_CONSOLE_PORT} or the next free one)`,
      port,
    )
    .option(`--${prefix}host <host>`, "the console's address; off loopback it needs a token (default: localhost)")
    .option(`--${prefix}allow-host <name>`, "another host name by which the console is reached; repeatable", collect)
    .option(
      `--${prefix}base-path <path>`,
      "the URL prefix at which a proxy shows the console, such as /kafka",
      basePath,
    )
    .option(`--${prefix}read-only`, "refuse every change from the console");
}

function basePath(text: string): string {
  const path = parseBasePath(text);
  if (path !== undefined) return path;
  throw new InvalidArgumentError(
    `expected a path such as /kafka, of up to ${BASE_PATH_LENGTH_MAX} ASCII letters, digits and "/._-", and outside /api and /assets.`,
  );
}

export function port(text: string): number {
  if (!/^\d{1,5}$/.test(text) || Number(text) > 65_535)
    throw new InvalidArgumentError("expected a port up to 65535, or 0 for any free one.");
  return Number(text);
}

export function addConsole(program: Command, directory: string, run: RunAdmin): void {
  const command = program.command("console").description("serve the web console for any cluster; Ctrl-C stops it");
  addConsoleOptions(addRegistryAddressOptions(addSubjectOptions(command, directory)), "")
    .option("--json", "print one JSON object when the console listens")
    .action(() => run((io) => serveUntilStopped(subjectOptions(command, installationDirectory()), io)));
}

export interface ServedCluster extends ClusterTarget {
  /** The credentials that its nodes' files hold. */
  readonly nodeProperties: ReadonlyMap<string, string>;
  readonly home: Home | undefined;
}

/** The cluster for which a command serves. */
export async function servedCluster(options: SubjectOptions, io: AdminIo): Promise<ServedCluster> {
  const subject = await subjectOf(options, io.host);
  const files =
    subject.kind === "local" ? await localNodeFiles(subject.directory) : subject.kind === "node" ? [subject.files] : [];
  const nodes = await Promise.all(files.map((of) => loadNode(io.host, of)));
  const target = subject.kind === "remote" ? subject.target : (targetOf(nodes) ?? nodes.map(requireTarget)[0]);
  if (target === undefined || target.bootstrap.length === 0) throw new UsageError("name the brokers with --bootstrap");
  const home = options.activeProfile ? profileHome(options.activeProfile) : await homeOf(subject, io.host);
  return { ...target, nodeProperties: nodePropertiesOf(nodes), home };
}

/** A server waits for its cluster, so it says at its start why a local one is not there. */
export async function reportAbsence({ home, bootstrap }: ServedCluster, io: AdminIo): Promise<void> {
  if (home?.directory === undefined || mayBeSupervised(home.directory)) return;
  const expected = expectedIn(io.host, home);
  const probes = new BrokerProbes(io.host, PROBE_MS_MAX, { cluster: expected });
  const responses = await Promise.all(bootstrap.map((at) => probes.ask(at)));
  // A broker that wants a login or TLS may be the cluster's own, started by Kafka's scripts.
  const isAbsent = responses.every(({ address, error }) => error === "ECONNREFUSED" || expected.isStranger(address));
  for (const line of absenceLines(expected, isAbsent)) io.err(line);
}

export function whenSignalled(): Promise<unknown> {
  return new Promise((done) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, done);
  });
}

async function serveUntilStopped(options: ConsoleOptions, io: AdminIo): Promise<number> {
  const cluster = await servedCluster(options, io);
  const { bootstrap, zookeeper, nodeProperties, home } = cluster;
  const stopped = whenSignalled();
  await reportAbsence(cluster, io);
  const server = await serveConsole({
    bootstrap,
    zookeeper: zookeeper && zookeeper.servers.map(formatAddress).join(",") + zookeeper.chroot,
    commandConfig: options.commandConfig,
    nodeProperties,
    home,
    registry: await registryOf(options, io.host.disk, io.err),
    host: options.host,
    port: options.port,
    allowHost: options.allowHost,
    basePath: options.basePath,
    readOnly: options.readOnly,
    tokenFile: () => join(tmpdir(), `odradek-console-${randomUUID()}.token`),
    warn: io.err,
  }).catch((error: unknown) => {
    const code = errorCode(error);
    if (code === undefined || !isOperational(error) || error instanceof OperationalError) throw error;
    throw new OperationalError(code, `the console cannot start (${toError(error).message}): check --host and --port`);
  });
  const { url, tokenFile } = server;
  io.out(
    options.json === true ? JSON.stringify({ console: url, consoleTokenFile: tokenFile }) : consoleLine(url, tokenFile),
  );
  await stopped;
  await server.close();
  return ExitCode.ok;
}
