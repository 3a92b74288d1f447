import process from "node:process";
import {
  aclsOf,
  CLUSTER_RESOURCE,
  filtersOf,
  parseOperation,
  planEntries,
  type Grantees,
  type NamedResource,
  type ResourceEntries,
} from "../../admin/acl-plan.ts";
import { aclsInZooKeeper, aclsThroughBrokers, listAcls, newerAclLines, type AclAdmin } from "../../admin/acls.ts";
import { refuseSlip, slipText } from "../../admin/rules/slip-texts.ts";
import { aclSlip, operationSlip } from "../../admin/rules/slips.ts";
import { withToolSession } from "../../admin/zookeeper/tool-session.ts";
import { ACL_AUTHORIZERS } from "../../kafka/config/keys/authorizer.ts";
import {
  byPattern,
  constantName,
  parseName,
  PATTERN_FILTER_CODES,
  WILDCARD,
  type Acl,
  type AclEntry,
  type Permission,
} from "../../kafka/protocol/acls.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { toError, UsageError } from "../../lib/error.ts";
import { formatted, joined, type Formatted } from "../../lib/text/printable.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { hasIdentity, type ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { parsePair } from "../connection/client-properties.ts";
import { splitLines } from "../io/lines.ts";
import { sessionOptions } from "./admin-connection.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { conflict, exactlyOne } from "./options.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";
import { scriptSecurity, scriptSessionOptions, ZK_TLS_SPEC } from "./with-zookeeper.ts";

/** kafka-acls.sh. Source: core/…/admin/AclCommand.scala of Apache Kafka 2.7.1. */

const flag = (name: string, help: string): OptionSpec => ({ name, arg: "none", help });
const repeatable = (name: string, help: string): OptionSpec => ({ name, arg: "required", list: true, help });

const SCRIPT: Script = {
  name: "kafka-acls.sh",
  specs: [
    {
      name: "bootstrap-server",
      arg: "required",
      help: "Brokers to connect to, as a comma-separated list of host:port.",
    },
    {
      name: "command-config",
      arg: "optional",
      onlyWith: ["bootstrap-server"],
      help: "Properties file with admin client configs.",
    },
    repeatable("authorizer-properties", "zookeeper.connect=host:port/chroot, to work without a broker."),
    { name: "authorizer", arg: "required", help: `The authorizer's class: ${ACL_AUTHORIZERS.join(" or ")}.` },
    ZK_TLS_SPEC,
    flag("add", "Add ACLs."),
    flag("remove", "Remove ACLs."),
    flag("list", "List the ACLs of the given resources, or all."),
    repeatable("topic", "A topic, or * for all."),
    repeatable("group", "A consumer group, or * for all."),
    repeatable("transactional-id", "A transactional id, or * for all."),
    repeatable("delegation-token", "A delegation token, or * for all."),
    flag("cluster", "The cluster."),
    {
      name: "resource-pattern-type",
      arg: "required",
      help: "literal (default) or prefixed. To list or remove, also any, or match for all that apply to the resource.",
    },
    repeatable("operation", "An operation such as Read, Write, Describe or All (default)."),
    repeatable("allow-principal", "A principal to allow, such as User:alice, or User:* for all."),
    repeatable("deny-principal", "A principal to deny. A denial overrides every permission."),
    repeatable("allow-host", "An IP address from which --allow-principal is allowed (default: *)."),
    repeatable("deny-host", "An IP address from which --deny-principal is denied (default: *)."),
    { name: "principal", arg: "optional", list: true, onlyWith: ["list"], help: "List only this principal's ACLs." },
    flag("producer", "Write, Describe and Create on the topics; Write and Describe on the transactional ids."),
    flag("consumer", "Read and Describe on the topics; Read on the groups."),
    { ...flag("idempotent", "With --producer: also IdempotentWrite on the cluster."), onlyWith: ["producer"] },
    flag("force", "Remove without asking."),
  ],
  check: (options) =>
    exactlyOne(options, ["bootstrap-server", "authorizer-properties"]) ??
    conflict(options, "bootstrap-server", ["authorizer"]) ??
    exactlyOne(options, ["list", "add", "remove"]) ??
    conflict(options, "list", [
      "producer",
      "consumer",
      "allow-host",
      "allow-principal",
      "deny-host",
      "deny-principal",
    ]) ??
    conflict(options, "producer", ["operation", "deny-principal", "deny-host"]) ??
    conflict(options, "consumer", ["operation", "deny-principal", "deny-host"]) ??
    roleProblem(options),
};

function roleProblem(options: GivenOptions): string | undefined {
  if (options.has("producer") && !options.has("topic")) return "--producer requires --topic";
  if (options.has("consumer") && !(options.has("topic") && options.has("group")))
    return "--consumer requires --topic and --group";
  return options.has("producer") ? undefined : conflict(options, "consumer", ["cluster", "transactional-id"]);
}

const ZOOKEEPER_TIMEOUT_MS = 18_000;
const ANSWER_BYTES_MAX = 4096;

/** `input` has the answers to the questions of --remove. */
export function kafkaAcls(
  argv: readonly string[],
  io: AdminIo,
  input: () => AsyncIterable<Buffer> = () => process.stdin,
): Promise<number> {
  return adminScript(SCRIPT, async (options) => {
    const resources = resourcesOf(options);
    const principals = principalsOf(options, "principal");
    const plan = options.has("list") ? [] : planOf(options, resources);
    const additions = options.has("add") ? plan.map((one) => ({ ...one, acls: aclsOf(one) })) : [];
    if (additions.some(({ acls }) => acls.length === 0))
      throw new UsageError("--add requires --allow-principal or --deny-principal");
    checkSlips(
      additions.flatMap(({ acls }) => acls),
      io,
    );
    await withAcls(options, io, async (admin) => {
      for (const { resource, entries, acls } of additions) {
        io.out(formatted`Adding ACLs for resource \`${patternText(resource)}\`: \n ${entryLines(entries)} \n`);
        await admin.add(acls);
      }
      if (options.has("remove"))
        await remove(admin, plan, options.has("force") ? undefined : splitLines(input(), ANSWER_BYTES_MAX), io);
      const acls = await listAcls(admin, resources.length === 0 ? [{}] : resources);
      if (principals.length === 0) printAcls(acls, io);
      for (const principal of principals) {
        io.out(`ACLs for principal \`${principal}\``);
        printAcls(
          acls.filter((acl) => acl.principal === principal),
          io,
        );
      }
    });
    return ScriptExit.ok;
  })(argv, io);
}

/** Apache's script refuses only a wrong operation. Some clients do have an odd name, and this script can give them ACLs. */
function checkSlips(acls: readonly Acl[], { err }: AdminIo): void {
  for (const acl of acls) refuseSlip(operationSlip(acl));
  const slips = acls.flatMap((acl) => aclSlip(acl) ?? []);
  for (const text of new Set(slips.map((slip) => slipText(slip)))) err(`Warning: ${text}`);
}

async function remove(
  admin: AclAdmin,
  plan: readonly ResourceEntries[],
  answers: AsyncGenerator<Buffer, void> | undefined,
  io: AdminIo,
): Promise<void> {
  try {
    for (const one of plan) {
      if (answers !== undefined) {
        io.out(questionFor(one));
        const { value } = await answers.next();
        if (value === undefined)
          throw new UsageError("the input ended without an answer; add --force to remove without asking");
        if (value.toString().toLowerCase() !== "y") continue;
      }
      await admin.remove(filtersOf(one));
    }
  } finally {
    await answers?.return();
  }
}

function questionFor({ resource, entries }: ResourceEntries): Formatted {
  const filter = patternText(resource);
  return entries.length === 0
    ? formatted`Are you sure you want to delete all ACLs for resource filter \`${filter}\`? (y/n)`
    : formatted`Are you sure you want to remove ACLs: \n ${entryLines(entries)} \n from resource filter \`${filter}\`? (y/n)`;
}

function resourcesOf(options: GivenOptions): NamedResource[] {
  const text = options.one("resource-pattern-type") ?? "literal";
  const patternType = parseName(PATTERN_FILTER_CODES, text);
  if (patternType === undefined && text.toLowerCase() !== "any")
    throw new UsageError(`--resource-pattern-type: "${text}" is not one of literal, prefixed, any, match`);
  const named = (option: string, resourceType: NamedResource["resourceType"]): NamedResource[] =>
    options
      .all(option)
      .map((name) => ({ resourceType, name: resourceType === "TransactionalId" ? name : name.trim(), patternType }));
  const hasCluster = patternType === "Literal" && (options.has("cluster") || options.has("idempotent"));
  return [
    ...named("topic", "Topic"),
    ...(hasCluster ? [CLUSTER_RESOURCE] : []),
    ...named("group", "Group"),
    ...named("transactional-id", "TransactionalId"),
    ...named("delegation-token", "DelegationToken"),
  ];
}

function planOf(options: GivenOptions, resources: readonly NamedResource[]): ResourceEntries[] {
  if (resources.length === 0)
    throw new UsageError(
      "name a resource: --topic, --group, --transactional-id, --delegation-token, or --cluster (only literal)",
    );
  const grantees = (permission: Permission, prefix: string): Grantees => ({
    permission,
    principals: principalsOf(options, `${prefix}-principal`),
    hosts: options.has(`${prefix}-host`) ? options.all(`${prefix}-host`).map((host) => host.trim()) : [WILDCARD],
  });
  return planEntries(resources, [grantees("Allow", "allow"), grantees("Deny", "deny")], {
    operations: options.has("operation") ? options.all("operation").map(parseOperation) : ["All"],
    producer: options.has("producer"),
    consumer: options.has("consumer"),
    idempotent: options.has("idempotent"),
  });
}

function principalsOf(options: GivenOptions, option: string): string[] {
  const principals = options.all(option).map((text) => text.trim());
  const untyped = principals.find((principal) => !principal.includes(":"));
  if (untyped !== undefined) throw new UsageError(`--${option}: "${untyped}" has no type; write User:${untyped}`);
  return [...new Set(principals)];
}

async function withAcls(options: GivenOptions, io: AdminIo, work: (admin: AclAdmin) => Promise<void>): Promise<void> {
  if (options.has("bootstrap-server")) {
    const newer = new Set<string>();
    await withAdmin(io, await sessionOptions(options, io), ({ client }) => work(aclsThroughBrokers(client, newer)));
    for (const line of newerAclLines(newer)) io.err(line);
    return;
  }
  const security = await scriptSecurity(options, io.host);
  const connect = zookeeperOf(options, security, io);
  await withToolSession(io.host, scriptSessionOptions(connect, security, ZOOKEEPER_TIMEOUT_MS), async (session) => {
    await session.connect();
    // If this fails, creating the ACLs' paths reports it.
    if (options.has("add")) await session.createChroot();
    await work(aclsInZooKeeper(new ZooKeeperSession(session)));
  });
}

function zookeeperOf(options: GivenOptions, security: ZooKeeperSecurity, { err }: AdminIo): string {
  const authorizer = options.one("authorizer");
  if (authorizer !== undefined && !ACL_AUTHORIZERS.includes(authorizer))
    throw new UsageError(`--authorizer: can't load the Java class ${authorizer}; use ${ACL_AUTHORIZERS.join(" or ")}`);
  const pairs = options.all("authorizer-properties").map((text) => parsePair(text, "--authorizer-properties"));
  const properties = new Map(pairs.map(({ key, value }) => [key, value]));
  const connect = properties.get("authorizer.zookeeper.url") ?? properties.get("zookeeper.connect");
  if (connect === undefined) throw new UsageError("--authorizer-properties must include zookeeper.connect=host:port");
  for (const [key, value] of properties) {
    if (key === "zookeeper.connect" || key === "authorizer.zookeeper.url" || value === "false") continue;
    if (key.includes("zookeeper.ssl."))
      throw new UsageError(`--authorizer-properties: put ${key} in the file of --zk-tls-config-file`);
    // A client with an identity always sets ACLs.
    if (key.endsWith("zookeeper.set.acl") && hasIdentity(security)) continue;
    if (key.endsWith("zookeeper.set.acl"))
      throw new UsageError(
        `--authorizer-properties: ${key} needs --zk-tls-config-file with a key store, or a JAAS file in KAFKA_OPTS`,
      );
    err(`--authorizer-properties: ${key} has no effect`);
  }
  try {
    parseConnectString(connect);
  } catch (error) {
    throw new UsageError(`--authorizer-properties: ${toError(error).message}`);
  }
  return connect;
}

function printAcls(acls: readonly Acl[], { out }: AdminIo): void {
  for (const { pattern, entries } of byPattern(acls))
    out(formatted`Current ACLs for resource \`${patternText(pattern)}\`: \n ${entryLines(entries)} \n`);
}

function patternText({ resourceType, name, patternType }: NamedResource): string {
  return `ResourcePattern(resourceType=${constantName(resourceType)}, name=${name}, patternType=${constantName(patternType ?? "Any")})`;
}

function entryLines(entries: readonly AclEntry[]): Formatted {
  const lines = entries.map(({ principal, host, operation, permission }) => {
    const access = `operation=${constantName(operation)}, permissionType=${constantName(permission)}`;
    return formatted`\t(principal=${principal}, host=${host}, ${access})`;
  });
  return joined(lines, "\n");
}
