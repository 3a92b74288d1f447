import type { Command } from "commander";
import { alterQuotas, listQuotas, quotaOf, quotaValue } from "../../../admin/quotas.ts";
import { FLAG_HINTS, refuseSlip } from "../../../admin/rules/slip-texts.ts";
import { quotaSlip } from "../../../admin/rules/slips.ts";
import {
  checkCombination,
  checkQuotaChanges,
  ENTITY_PARTS,
  isQuotaKey,
  QUOTA_KEYS,
  type Quota,
  type QuotaEntity,
} from "../../../kafka/protocol/quotas.ts";
import { errorCode, toError, UsageError } from "../../../lib/error.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { fittedTable } from "../../print/table.ts";
import { clusterCommand, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { DRY_RUN_NOTE, dryRunOption, type DryRunOptions } from "../../options/dry-run.ts";

export interface QuotasOptions extends ClusterOptions, DryRunOptions {
  readonly user?: string;
  readonly clientId?: string;
  readonly ip?: string;
  readonly defaultUser?: boolean;
  readonly defaultClientId?: boolean;
  readonly defaultIp?: boolean;
}

export async function listCommand(options: QuotasOptions, io: AdminIo): Promise<number> {
  const filter = entityOf(options);
  asUsage(() => checkCombination(filter));
  const quotas = await withCluster(options, io, ({ client }) => listQuotas(client, filter));
  print(quotas, options, io);
  if (quotas.length === 0 && options.json !== true) io.err("no quotas: add one with odradek quotas set");
  return ExitCode.ok;
}

/** Prints all quotas that the entity has afterwards. */
export async function setCommand(pairs: readonly string[], options: QuotasOptions, io: AdminIo): Promise<number> {
  const entity = entityOf(options);
  const changes = asUsage(() => new Map(pairs.map(parsePair)));
  asUsage(() => checkQuotaChanges(entity, changes));
  refuseSlip(quotaSlip(entity), FLAG_HINTS);
  const quota = await withCluster(options, io, async ({ client }) => {
    await alterQuotas(client, entity, changes);
    return quotaOf(client, entity);
  });
  print([quota], options, io);
  return ExitCode.ok;
}

/** Removes the named quotas of the entity, or all of them, and prints them. Exits with 1 if none was set. */
export async function removeCommand(keys: readonly string[], options: QuotasOptions, io: AdminIo): Promise<number> {
  const entity = entityOf(options);
  asUsage(() => checkQuotaChanges(entity, new Map(keys.map((key) => [key, null]))));
  const removed = await withCluster(options, io, async ({ client }) => {
    const { values } = await quotaOf(client, entity);
    const set = Object.entries(values).filter(([key]) => keys.length === 0 || keys.includes(key));
    if (set.length === 0) return [];
    if (options.dryRun !== true) await alterQuotas(client, entity, new Map(set.map(([key]) => [key, null])));
    return [{ entity, values: Object.fromEntries(set) }];
  });
  print(removed, options, io);
  if (removed.length === 0) io.err("no such quota is set: see odradek quotas list");
  else if (options.dryRun === true) io.err(DRY_RUN_NOTE);
  return removed.length === 0 ? ExitCode.failed : ExitCode.ok;
}

function parsePair(pair: string): [string, number] {
  const [, key = "", value = ""] = /^(.*?)=(.*)$/s.exec(pair) ?? [];
  if (isQuotaKey(key)) return [key, quotaValue(key, value)];
  throw new UsageError(`"${pair}": expected QUOTA=VALUE, with one of ${QUOTA_KEYS.join(", ")}`);
}

function entityOf(options: QuotasOptions): QuotaEntity {
  const nameOf = (flag: string, name: string | undefined, isDefault = false): string | null | undefined => {
    if (isDefault && name !== undefined) throw new UsageError(`give either --${flag} or --default-${flag}`);
    return isDefault ? null : name;
  };
  const names = {
    user: nameOf("user", options.user, options.defaultUser),
    clientId: nameOf("client-id", options.clientId, options.defaultClientId),
    ip: nameOf("ip", options.ip, options.defaultIp),
  };
  return Object.fromEntries(Object.entries(names).filter(([, name]) => name !== undefined));
}

function asUsage<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw errorCode(error) === "INVALID_REQUEST" ? new UsageError(toError(error).message) : error;
  }
}

function print(quotas: readonly Quota[], { json }: QuotasOptions, io: AdminIo): void {
  const rows = quotas.flatMap(({ entity, values }) => {
    const names = ENTITY_PARTS.map((part) => (entity[part] === null ? "(default)" : (entity[part] ?? null)));
    return QUOTA_KEYS.flatMap((key) => (values[key] === undefined ? [] : [[...names, key, values[key]]]));
  });
  if (json === true) io.out(JSON.stringify(quotas));
  else if (rows.length > 0)
    for (const line of fittedTable(["USER", "CLIENT-ID", "IP", "QUOTA", "VALUE"], rows)) io.out(line);
}

const QUOTAS_HELP = `
Quotas, each of which holds per broker:
  producer_byte_rate        bytes per second that a client may send, such as 10M
  consumer_byte_rate        bytes per second that a client may fetch
  request_percentage        percent of the broker's thread that a client may use
  controller_mutation_rate  partitions per second that a client may create or delete
  connection_creation_rate  new connections per second from an IP address`;

export function addQuotas(program: Command, directory: string, run: RunAdmin): void {
  const parent = program.command("quotas").description("list, set or remove quotas of users, clients and addresses");
  const command = (usage: string, description: string): Command =>
    clusterCommand(parent, usage, description, directory)
      .option("--user <name>", "a user")
      .option("--default-user", "each user that has no quota of its own")
      .option("--client-id <id>", "a client ID; with a user, only that user's clients")
      .option("--default-client-id", "each client ID that has no quota of its own")
      .option("--ip <address>", "an IP address")
      .option("--default-ip", "each address that has no quota of its own")
      .addHelpText("after", QUOTAS_HELP);
  command("list", "list all quotas, or those of a user, client or address").action((options: QuotasOptions) =>
    run((io) => listCommand(options, io)),
  );
  command("set <quota=value...>", "set quotas").action((pairs: string[], options: QuotasOptions) =>
    run((io) => setCommand(pairs, options, io)),
  );
  command("remove [quota...]", "remove the named quotas, or all")
    .addOption(dryRunOption())
    .action((keys: string[], options: QuotasOptions) => run((io) => removeCommand(keys, options, io)));
}
