import { existsSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, relative, resolve } from "node:path";
import type { Readable, Writable } from "node:stream";
import { confirm, isCancel, text } from "@clack/prompts";
import { similarRackFindings } from "../../../admin/health/rack-names.ts";
import { expandHome, parseClusterFile } from "../../../run/deploy/cluster-file/load.ts";
import { A_HOST, HOSTS_MAX, isHost, isSshUser } from "../../../run/deploy/cluster-file/schema.ts";
import { clusterFileText } from "../../../run/deploy/cluster-file/template.ts";
import { lookalikeIn } from "../../../lib/config/mistakes.ts";
import { errorCode, OperationalError, plainMessage, toError, UsageError } from "../../../lib/error.ts";
import { printable } from "../../../lib/text/printable.ts";
import { repeated } from "../../../lib/repeated.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { readExistingCluster } from "../../deploy/existing-cluster.ts";
import { ExitCode } from "../../io/command-io.ts";

export interface InitOptions {
  readonly file: string;
  readonly hosts?: string;
  readonly racks?: string;
  readonly zookeeperOnly?: string;
  readonly sshUser?: string;
  readonly sshKey?: string;
  readonly sshOption?: readonly string[];
  readonly secure?: boolean;
  readonly open?: boolean;
  readonly adopt?: boolean;
  readonly sudoPasswordFile?: string;
  readonly force?: boolean;
}

export interface Terminal {
  readonly input: Readable;
  readonly output: Writable;
}

interface Question {
  readonly flag: string;
  readonly message: string;
  readonly placeholder: string;
  /** Returns what is wrong with a trimmed answer. */
  readonly check: (answer: string) => string | undefined;
}

function hostList(answer: string): string[] {
  return answer.split(/[\s,]+/).filter((host) => host !== "");
}

const HOSTS: Question = {
  flag: "--hosts",
  message: "Which servers? Three can lose one and go on.",
  placeholder: "10.0.0.1, 10.0.0.2, 10.0.0.3",
  check(answer) {
    const hosts = hostList(answer);
    const [wrong, twice] = [hosts.find((host) => !isHost(host)), [...repeated(hosts)][0]];
    if (wrong !== undefined) return `${wrong}: ${lookalikeIn(wrong) ?? `expected ${A_HOST}`}`;
    if (twice !== undefined) return `${twice} is listed twice`;
    return hosts.length >= 1 && hosts.length <= HOSTS_MAX
      ? undefined
      : `expected 1 to ${HOSTS_MAX} servers, separated by commas`;
  },
};

const USER: Question = {
  flag: "--ssh-user",
  message: "Which user does ssh log in as? It must be root, or have sudo without a password.",
  placeholder: "leave empty to use your ssh configuration",
  check: (answer) => (answer === "" || isSshUser(answer) ? undefined : `${answer} is not a user name`),
};

const KEY: Question = {
  flag: "--ssh-key",
  message: "Which private key file?",
  placeholder: "leave empty to use your ssh agent and configuration",
  check(answer) {
    if (answer.includes("PRIVATE KEY")) return "expected the key's path, not the key itself";
    return answer === "" || existsSync(expandHome(answer)) ? undefined : `${answer} does not exist`;
  },
};

const SECURE = {
  message: "Secure the cluster with TLS, passwords and ACLs? Doing so later means moving every client.",
};

/** Writes a commented cluster file. Without --hosts it asks on `terminal` for what the options do not say. */
export async function init(options: InitOptions, io: AdminIo, terminal: Terminal | undefined): Promise<number> {
  const { file } = options;
  const exists = new UsageError(`${file} exists: edit it, name another with --file, or replace it with --force`);
  if (options.force !== true && existsSync(file)) throw exists;
  if (options.hosts === undefined && terminal === undefined)
    throw new UsageError("there is no terminal to ask on: name the servers, as in --hosts 10.0.0.1,10.0.0.2,10.0.0.3");

  const asking = options.hosts === undefined ? terminal : undefined;
  const hosts = hostList((await answerTo(HOSTS, options.hosts, asking)) ?? "");
  const layout = { racks: racksOf(options, hosts), memberOnly: memberOnlyOf(options, hosts) };
  const sshUser = await answerTo(USER, options.sshUser, asking);
  const key = await answerTo(KEY, options.sshKey, asking);
  // The file's paths are relative to the file.
  const sshKey =
    key === undefined || isAbsolute(expandHome(key)) ? key : relative(dirname(resolve(file)), resolve(key));
  const adopts = options.adopt === true;
  // An adopted cluster keeps whatever security it has, in its own settings.
  const security = !adopts && (await wantsSecurity(options, asking));
  const answers = { hosts, ...layout, sshUser, sshKey, sshOptions: options.sshOption ?? [], security };
  const blank = { text: clusterFileText(answers), problems: [] };
  const spec = parseClusterFile(blank.text, file);
  const { text: content, problems } = adopts ? await readExistingCluster(spec, answers, options, io) : blank;
  try {
    writeFileSync(file, content, { flag: options.force === true ? "w" : "wx" });
  } catch (error) {
    if (errorCode(error) === "EEXIST") throw exists;
    throw new OperationalError("ERR_CONFIG_FILE", `${file} can't be written: ${plainMessage(toError(error))}`);
  }
  io.out(`Wrote ${file} for ${hosts.length === 1 ? "one server" : `${hosts.length} servers`}.`);
  for (const { message, fix } of similarRackFindings(layout.racks)) io.err(`Warning: ${message} ${fix}`);
  if (problems.length > 0) {
    io.err("Odradek refuses these settings of the servers. Change each in the file, or move its name to unset:");
    for (const problem of problems) io.err(`  ${problem}`);
    return ExitCode.failed;
  }
  if (security)
    io.out("Clients will need TLS and a password. For a cluster without them, run this again with --open --force.");
  else if (!adopts) io.out("The cluster will be open: anyone who reaches its ports can read and delete everything.");
  if (hosts.length < 3) io.out("A cluster needs three servers to go on without one of them.");
  io.out(`Read it, then run: odradek deploy${file === "cluster.yaml" ? "" : ` -f ${file}`}${adopts ? " --plan" : ""}`);
  return ExitCode.ok;
}

async function wantsSecurity({ secure, open }: InitOptions, terminal: Terminal | undefined): Promise<boolean> {
  if (open === true) return false;
  if (secure === true || terminal === undefined) return true;
  return unlessCancelled(await confirm({ ...SECURE, ...terminal }));
}

function racksOf({ racks }: InitOptions, hosts: readonly string[]): string[] {
  if (racks === undefined) return [];
  const names = racks.split(",").map((name) => name.trim());
  if (names.length !== hosts.length)
    throw new UsageError(
      `--racks: expected ${counted(hosts.length, "name")} separated by commas, one for each server, and got ${names.length}`,
    );
  const wrong = names.findIndex((name) => !/^\P{Cc}{1,255}$/u.test(name));
  if (wrong >= 0)
    throw new UsageError(`--racks: expected a name of 1 to 255 characters on one line for ${hosts[wrong]}`);
  return names;
}

function memberOnlyOf({ zookeeperOnly = "" }: InitOptions, hosts: readonly string[]): string[] {
  const addresses = hostList(zookeeperOnly);
  const unknown = addresses.find((address) => !hosts.includes(address));
  if (unknown !== undefined)
    throw new UsageError(`--zookeeper-only: ${unknown} is not one of the servers: add it to --hosts`);
  if (hosts.every((host) => addresses.includes(host)))
    throw new UsageError("--zookeeper-only: no server is left for a broker: name fewer");
  return addresses;
}

async function answerTo(
  { flag, message, placeholder, check }: Question,
  given: string | undefined,
  terminal: Terminal | undefined,
): Promise<string | undefined> {
  if (given === undefined && terminal !== undefined) {
    const validate = (answer = ""): string | undefined => printable(check(answer.trim()) ?? "") || undefined;
    return unlessCancelled(await text({ message, placeholder, validate, ...terminal })).trim() || undefined;
  }
  const problem = given === undefined ? undefined : check(given.trim());
  if (problem !== undefined) throw new UsageError(`${flag}: ${problem}`);
  return given?.trim() || undefined;
}

function unlessCancelled<Answer>(answer: Answer): Exclude<Answer, symbol> {
  if (isCancel(answer)) throw new OperationalError("ERR_CANCELLED", "cancelled: nothing was written");
  return answer as Exclude<Answer, symbol>;
}
