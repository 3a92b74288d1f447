import { isIP } from "node:net";
import type { Command } from "commander";
import { parseOperation, type NamedResource } from "../../../admin/acl-plan.ts";
import { aclsFor, hasRole, resourcesOf, type AclRequest } from "../../../admin/acl-request.ts";
import { aclsThroughBrokers, listAcls, newerAclLines } from "../../../admin/acls.ts";
import { principalOf } from "../../../admin/principals.ts";
import { openingRefusal, surveyOpening } from "../../../admin/rules/openings.ts";
import { FLAG_HINTS, refuseSlip } from "../../../admin/rules/slip-texts.ts";
import { aclSlip, withJavaHost } from "../../../admin/rules/slips.ts";
import { aclHost, ANY_PRINCIPAL, type Acl, type AclFilter } from "../../../kafka/protocol/acls.ts";
import { UsageError } from "../../../lib/error.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { fittedTable } from "../../print/table.ts";
import { clusterCommand, collect, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { DRY_RUN_NOTE, dryRunOption, isConfirmed, type DryRunOptions } from "../../options/dry-run.ts";

export interface AclsOptions extends AclRequest, ClusterOptions, DryRunOptions {
  readonly yes?: boolean;
  readonly allowOpen?: boolean;
}

/** For a named resource, lists every ACL that applies to it, including prefixed and wildcard ones. */
export async function listCommand(options: AclsOptions, io: AdminIo): Promise<number> {
  const filters = filtersOf(resourcesOf(options, options.prefix === true ? "Prefixed" : "Match"), options);
  const leavesOutEveryone = options.principal?.every((text) => principalOf(text) !== ANY_PRINCIPAL) === true;
  const ofEveryone = leavesOutEveryone ? filters.map((filter) => ({ ...filter, principal: ANY_PRINCIPAL })) : [];
  const newer = new Set<string>();
  const [acls, general] = await withCluster(options, io, ({ client }) =>
    Promise.all([
      listAcls(aclsThroughBrokers(client, newer), filters),
      listAcls(aclsThroughBrokers(client), ofEveryone),
    ]),
  );
  print(acls, options, io);
  for (const line of newerAclLines(newer)) io.err(line);
  if (general.length > 0) io.err(`ACLs of ${ANY_PRINCIPAL} apply to every user: to list them too, add --principal '*'`);
  return ExitCode.ok;
}

export async function addCommand(options: AclsOptions, io: AdminIo): Promise<number> {
  const acls = aclsFor(options).map(withJavaHost);
  for (const acl of acls) refuseSlip(aclSlip(acl), FLAG_HINTS);
  await withCluster(options, io, ({ client }) => aclsThroughBrokers(client).add(acls));
  print(acls, options, io);
  return ExitCode.ok;
}

/** Prints the matching ACLs, and removes them only with --yes. Exits with 1 if nothing was removed. */
export async function removeCommand(options: AclsOptions, io: AdminIo): Promise<number> {
  const resources = resourcesOf(options);
  if (resources.length === 0 && options.principal === undefined) throw new UsageError("give --principal or a resource");
  const filters = hasRole(options) ? aclsFor(options).map(withJavaHost) : filtersOf(resources, options);
  const newer = new Set<string>();
  const { acls, opening } = await withCluster(options, io, async (admin) => {
    const store = aclsThroughBrokers(admin.client, newer);
    const matching = await listAcls(store, filters);
    const found = options.allowOpen === true ? undefined : await surveyOpening(admin, matching);
    if (!isConfirmed(options)) return { acls: matching, opening: found };
    if (found !== undefined) throw openingRefusal(found, "--allow-open");
    return { acls: await store.remove(matching), opening: undefined };
  });
  print(acls, options, io);
  for (const line of newerAclLines(newer)) io.err(line);
  if (opening !== undefined) io.err(openingRefusal(opening, "--allow-open").message);
  if (acls.length === 0) io.err("no ACL matches: see odradek acls list");
  else if (options.dryRun === true) io.err(DRY_RUN_NOTE);
  else if (options.yes !== true) io.err("nothing was changed: add --yes to remove these ACLs");
  // The real run may have a login with more rights.
  const wouldBeRefused = opening !== undefined && opening.setting !== "denied";
  return acls.length > 0 && !wouldBeRefused && (options.dryRun ?? options.yes) === true ? ExitCode.ok : ExitCode.failed;
}

/** One filter for each combination of the given values. */
function filtersOf(resources: readonly NamedResource[], options: AclsOptions): AclFilter[] {
  const choices: (readonly AclFilter[] | undefined)[] = [
    resources.length === 0 ? [{ patternType: options.prefix === true ? "Prefixed" : undefined }] : resources,
    options.principal?.map((text) => ({ principal: principalOf(text) })),
    // Other tools store an address as it was typed.
    options.host?.flatMap((text) => [{ host: text }, ...(isIP(text) === 6 ? [{ host: aclHost(text) }] : [])]),
    options.operation?.map((text) => ({ operation: parseOperation(text) })),
  ];
  return choices.reduce<AclFilter[]>(
    (filters, values = [{}]) => filters.flatMap((filter) => values.map((value) => ({ ...filter, ...value }))),
    [{ permission: options.deny === true ? "Deny" : undefined }],
  );
}

const TITLES = ["TYPE", "NAME", "PATTERN", "PRINCIPAL", "HOST", "OPERATION", "PERMISSION"];

function print(acls: readonly Acl[], { json }: AclsOptions, io: AdminIo): void {
  const rows = acls.map(({ resourceType, name, patternType, principal, host, operation, permission }) => [
    resourceType,
    name,
    patternType,
    principal,
    host,
    operation,
    permission,
  ]);
  if (json === true) io.out(JSON.stringify(acls));
  else if (rows.length > 0) for (const line of fittedTable(TITLES, rows)) io.out(line);
}

export function addAcls(program: Command, directory: string, run: RunAdmin): void {
  const parent = program.command("acls").description("list, add or remove ACLs");
  const command = (name: string, description: string): Command =>
    clusterCommand(parent, name, description, directory)
      .option("--topic <name>", "a topic, or * for all (repeatable)", collect)
      .option("--group <name>", "a consumer group, or * for all (repeatable)", collect)
      .option("--transactional-id <id>", "a transactional ID, or * for all (repeatable)", collect)
      .option("--cluster", "the cluster")
      .option("--prefix", "the names are prefixes")
      .option("--principal <name>", "a user such as alice or User:alice, or * for all (repeatable)", collect)
      .option("--host <address>", "the client's IP address (repeatable; default: any)", collect)
      .option("--operation <name>", "such as Read, Write, Describe or All (repeatable)", collect)
      .option("--deny", "ACLs that deny, which override those that allow");
  const withRoles = (name: string, description: string): Command =>
    command(name, description)
      .option("--producer", "what a producer needs on the topics and transactional IDs")
      .option("--idempotent", "with --producer: also IdempotentWrite, which Apache's brokers before Kafka 2.8 require")
      .option("--consumer", "what a consumer needs on the topics and groups");
  command("list", "list all ACLs, or those that apply to a resource").action((options: AclsOptions) =>
    run((io) => listCommand(options, io)),
  );
  withRoles("add", "allow or deny operations").action((options: AclsOptions) => run((io) => addCommand(options, io)));
  withRoles("remove", "remove the ACLs that match the options")
    .option("--yes", "remove them (default: only print them)")
    .option("--allow-open", "also remove a resource's last ACL where everybody may then use it")
    .addOption(dryRunOption())
    .action((options: AclsOptions) => run((io) => removeCommand(options, io)));
}
