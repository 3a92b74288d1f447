import type { Command } from "commander";
import type { Admin } from "../../../admin/admin.ts";
import { ZooKeeperGroupReader } from "../../../admin/zookeeper/group-reader.ts";
import { describeZooKeeperGroups, findZooKeeperGroups, type ZooKeeperGroup } from "../../../admin/zookeeper/groups.ts";
import { readGroupNames } from "../../../kafka/znodes/consumer-offsets.ts";
import type { Step } from "../../../kafka/znodes/requests.ts";
import { errorCode, ignoreOperational, isOperational, toError } from "../../../lib/error.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { ensembleSecurityOf } from "../../connection/client-security.ts";
import type { ClusterOptions } from "../cluster-command.ts";
import { connectOf } from "../subject.ts";

/** How the `groups` commands reach the groups that keep their offsets in ZooKeeper. */

export interface ZooKeeperGroupOptions extends ClusterOptions {
  readonly zookeeper?: string;
  readonly inZookeeper?: boolean;
}

/** Many clients may reach only the brokers, so a command that was not asked to use ZooKeeper does not wait long for it. */
const NOTE_TIMEOUT_MS = 1000;
const FALLBACK_TIMEOUT_MS = 5000;

export function addZooKeeperGroupOptions(command: Command): Command {
  return command
    .option("--in-zookeeper", "show only groups that keep their offsets in ZooKeeper")
    .option("--zookeeper <host:port,.../chroot>", "where those groups are (default: the brokers' zookeeper.connect)");
}

function asksForZooKeeper({ inZookeeper, zookeeper }: ZooKeeperGroupOptions): boolean {
  return inZookeeper === true || zookeeper !== undefined;
}

export async function readGroups<T>(
  admin: Admin,
  options: ZooKeeperGroupOptions,
  step: Step<T[]>,
  unaskedTimeoutMs = Infinity,
): Promise<T[]> {
  const reader = new ZooKeeperGroupReader(admin, {
    zookeeper: options.zookeeper === undefined ? undefined : connectOf(options.zookeeper),
    zookeeperSecurity: await ensembleSecurityOf(options, admin.client.host),
    timeoutMs: asksForZooKeeper(options) ? options.timeout : Math.min(options.timeout, unaskedTimeoutMs),
  });
  try {
    return (await reader.read(step)) ?? [];
  } finally {
    await reader.close();
  }
}

/** Unless the options ask for ZooKeeper, a failure to reach it is only reported, and the result is undefined. */
export async function describeInZooKeeper(
  admin: Admin,
  names: readonly string[],
  options: ZooKeeperGroupOptions,
  { err }: AdminIo,
): Promise<ZooKeeperGroup[] | undefined> {
  if (names.length === 0) return [];
  try {
    return await readGroups(admin, options, describeZooKeeperGroups(names), FALLBACK_TIMEOUT_MS);
  } catch (error) {
    if (asksForZooKeeper(options) || !isOperational(error)) throw error;
    const { message } = toError(error);
    const isHidden = errorCode(error) === "ERR_ZNODE_AUTHORIZATION_FAILED";
    err(isHidden ? message : `groups that keep their offsets in ZooKeeper were not checked: ${message}`);
    return undefined;
  }
}

async function namesForNote(admin: Admin, options: ZooKeeperGroupOptions, step: Step<string[]>): Promise<string[]> {
  if (asksForZooKeeper(options)) return readGroups(admin, options, step);
  if (options.json === true) return [];
  return (await readGroups(admin, options, step, NOTE_TIMEOUT_MS).catch(ignoreOperational)) ?? [];
}

/** Scripts pass the listed names to commands that work only on the brokers' groups, so these go to the standard error. */
export async function noteUnlistedGroups(
  admin: Admin,
  options: ZooKeeperGroupOptions,
  { err }: AdminIo,
): Promise<void> {
  const names = await namesForNote(admin, options, readGroupNames());
  if (names.length > 0)
    err(`ZooKeeper has ${counted(names.length, "more group")}, which --in-zookeeper lists: ${someOf(names)}`);
}

/** Warns of each of `names` that a command would otherwise seem to have dealt with. */
export async function noteGroupsInZooKeeper(
  admin: Admin,
  names: readonly string[],
  verb: "show" | "change" | "reset",
  options: ZooKeeperGroupOptions,
  { err }: AdminIo,
): Promise<void> {
  if (names.length === 0) return;
  for (const group of await namesForNote(admin, options, findZooKeeperGroups(names))) {
    const advice =
      verb === "show" ? "add --in-zookeeper" : `stop its consumers, and edit /consumers/${group} with odradek zk`;
    err(`ZooKeeper has a group ${group}, which this command does not ${verb}: ${advice}`);
    if (verb === "reset")
      err("A reset makes a separate group of that name on the brokers, which odradek groups delete removes.");
  }
}
