import { spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import process from "node:process";
import { commandLineOf } from "../../host/real/process/command-line.ts";
import { isWildcardAddress } from "../../host/net.ts";
import { realTimers } from "../../host/real/clock.ts";
import { sleep } from "../../host/wait.ts";
import { errorCode, errorText, toError } from "../../lib/error.ts";
import { multiline } from "../../lib/text/printable.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import type { MemberState } from "../../zookeeper/client/four-letter-word.ts";
import { readJavaOptions } from "../../zookeeper/config/java-options.ts";
import { loadMemberConfig } from "../../zookeeper/config/load.ts";
import type { MemberConfig } from "../../zookeeper/config/member-config.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { memberClientAddress, ownMemberState } from "../../run/node/installed/client.ts";

/** The commands of zkServer.sh, with the output of Apache ZooKeeper 3.5.9's script. */

export interface ControlOptions {
  readonly configPath: string;
  /** zookeeper-server-start.sh */
  readonly startScript: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

const POLL_MS = 50;
const RESPONSE_MS_MAX = 5000;
/** A member that still runs after this long is taken to be loading its data. */
const START_MS_MAX = 10_000;
const STOP_MS_MAX = 30_000;
const OUTPUT_LINES_SHOWN = 10;

export async function controlMember(command: string, options: ControlOptions, io: AdminIo): Promise<number> {
  if (command === "status") return status(options, io);
  if (command === "start") return start(options, io);
  // A restart with an invalid file must not stop a member that works.
  if (command === "restart") await load(options, io);
  const code = await stop(options, io);
  return command === "restart" && code === 0 ? start(options, io) : code;
}

async function load({ configPath, environment }: ControlOptions, { host }: AdminIo): Promise<MemberConfig> {
  return (await loadMemberConfig(host.disk, configPath, readJavaOptions(environment))).config;
}

function clientAddressOf(config: MemberConfig): { host: string; port: number } | undefined {
  const clientAddress = memberClientAddress(config);
  if (clientAddress === undefined) return undefined;
  return { host: isWildcardAddress(clientAddress.host) ? "localhost" : clientAddress.host, port: clientAddress.port };
}

async function status(options: ControlOptions, io: AdminIo): Promise<number> {
  const config = await load(options, io);
  const address = clientAddressOf(config);
  if (address === undefined) {
    io.out("Unable to find either secure or unsecure client port in any configs. Terminating.");
    return 1;
  }
  io.out(
    `Client port found: ${address.port}. Client address: ${address.host}. Client SSL: ${config.clientAddress === undefined}.`,
  );
  const state = await ownMemberState(io.host, config, address, RESPONSE_MS_MAX);
  if (state.kind === "serving") {
    io.out(`Mode: ${state.mode}`);
    return 0;
  }
  const isReadOnly = state.kind === "waiting" && state.isReadOnly === true;
  io.out(isReadOnly ? "Mode: read-only" : "Error contacting service. It is probably not running.");
  if (state.kind === "waiting")
    io.err("The member runs, but has no quorum. Start the other members, or run odradek doctor to check their ports.");
  return isReadOnly ? 0 : 1;
}

async function start(options: ControlOptions, io: AdminIo): Promise<number> {
  const report = (result: string): void => io.out(`Starting zookeeper ... ${result}`);
  try {
    const config = await load(options, io);
    const pidFile = pidFileOf(options, config.dataDir);
    const running = readPid(pidFile);
    if (running !== undefined && isMember(running)) {
      report(`already running as process ${running}.`);
      return 1;
    }
    const failure = await launch(options, config, pidFile, io);
    report(failure === undefined ? "STARTED" : "FAILED TO START");
    if (failure !== undefined) io.err(multiline(failure));
    return failure === undefined ? 0 : 1;
  } catch (thrown) {
    report("FAILED TO START");
    io.err(errorText(toError(thrown)));
    return 1;
  }
}

/** Resolves once the member's client port is open, or with the reason why the member does not run. */
async function launch(
  { configPath, startScript, environment }: ControlOptions,
  config: MemberConfig,
  pidFile: string,
  { host }: AdminIo,
): Promise<string | undefined> {
  const address = clientAddressOf(config);
  const ask = async (): Promise<MemberState["kind"]> =>
    address === undefined ? "unreachable" : (await ownMemberState(host, config, address, RESPONSE_MS_MAX)).kind;
  if ((await ask()) !== "unreachable")
    return `port ${address?.port} is in use. If systemd runs this member, use systemctl; otherwise stop that process, or change clientPort`;

  const outputFile = `${environment["ZOO_LOG_DIR"] ?? "."}/zookeeper-${environment["USER"] ?? ""}-server-${host.hostName}.out`;
  for (const file of [outputFile, pidFile]) mkdirSync(dirname(file), { recursive: true });
  // Fails before there is a process that nothing could stop.
  writeFileSync(pidFile, "");
  const output = openSync(outputFile, "w");
  const child = spawn(startScript, [configPath], {
    detached: true,
    stdio: ["ignore", output, output],
    env: { ...environment, ODRADEK_NOHUP: "yes" },
  });
  closeSync(output);
  const outcome: { failure?: string } = {};
  child.on("error", (error) => (outcome.failure = error.message));
  child.on("exit", () => {
    const lines = readFileSync(outputFile, "utf8").trimEnd().split("\n").slice(-OUTPUT_LINES_SHOWN);
    outcome.failure = [`The end of ${outputFile}:`, ...lines].join("\n");
  });
  writeFileSync(pidFile, String(child.pid ?? ""));
  const untilMs = host.clock.monotonicMs() + START_MS_MAX;
  while (outcome.failure === undefined && host.clock.monotonicMs() < untilMs) {
    if (["serving", "waiting"].includes(await ask())) break;
    await sleep(realTimers(), POLL_MS);
  }
  child.unref();
  if (outcome.failure !== undefined) rmSync(pidFile, { force: true });
  return outcome.failure;
}

async function stop(options: ControlOptions, io: AdminIo): Promise<number> {
  const report = (result: string): void => io.out(`Stopping zookeeper ... ${result}`);
  const pidFile = pidFileOf(options, await dataDirOf(options, io));
  if (!existsSync(pidFile)) {
    report(`no zookeeper to stop (could not find file ${pidFile})`);
    return 0;
  }
  const pid = readPid(pidFile);
  if (pid !== undefined && isMember(pid)) {
    process.kill(pid, "SIGTERM");
    const untilMs = io.host.clock.monotonicMs() + STOP_MS_MAX;
    while (isMember(pid)) {
      if (io.host.clock.monotonicMs() >= untilMs) {
        report("FAILED TO STOP");
        io.err(`process ${pid} still runs after ${STOP_MS_MAX / 1000} s: end it with kill -KILL ${pid}`);
        return 1;
      }
      await sleep(realTimers(), POLL_MS);
    }
  }
  rmSync(pidFile, { force: true });
  report("STOPPED");
  return 0;
}

/** A member can be stopped even if its file has become invalid since it started. */
async function dataDirOf(options: ControlOptions, io: AdminIo): Promise<string> {
  try {
    return (await load(options, io)).dataDir;
  } catch (error) {
    if (errorCode(error) !== "ERR_CONFIG") throw error;
    const dataDir = decodeProperties(readFileSync(options.configPath), options.configPath).get("dataDir");
    if (dataDir === undefined) throw error;
    return dataDir.value.trim();
  }
}

function pidFileOf({ environment }: ControlOptions, dataDir: string): string {
  const given = environment["ZOOPIDFILE"] ?? "";
  return given === "" ? `${dataDir}/zookeeper_server.pid` : given;
}

function readPid(pidFile: string): number | undefined {
  const text = existsSync(pidFile) ? readFileSync(pidFile, "latin1").trim() : "";
  return /^[1-9]\d{0,8}$/.test(text) ? Number(text) : undefined;
}

/** After a reboot, the id in a pid file may belong to any process. */
function isMember(pid: number): boolean {
  return commandLineOf(pid)?.includes("org.apache.zookeeper.server.") === true;
}
