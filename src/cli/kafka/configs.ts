import { throwIfFailed } from "../../admin/admin.ts";
import { conflict, exactlyOne, fileOption } from "./options.ts";
import { ZK_TLS_SPEC } from "./with-zookeeper.ts";
import { alterConfigs, describeConfigs, parseConfigs, type ConfigEdit } from "../../admin/configs.ts";
import type { ConfigResourceType } from "../../kafka/client/admin/cluster-admin.ts";
import { must } from "../../lib/assert.ts";
import { UsageError } from "../../lib/error.ts";
import { printText, type AdminIo } from "../connection/admin-session.ts";
import { mistakeNotices, readLiteralProperties } from "../connection/client-properties.ts";
import { configsText, updatedLine } from "../print/configs.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { administer, CONNECTION_OR_ZOOKEEPER_SPECS } from "./admin-connection.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";
import { alterEntity, describeEntities } from "./quota-configs.ts";
import { selectionOf, type Selection } from "./quota-entities.ts";
import { parseUserConfigs } from "./user-configs.ts";
import { alterZnode, describeZnodes } from "./zookeeper-configs.ts";

/** kafka-configs.sh. Source of flags and outputs: core/…/admin/ConfigCommand.scala of Apache Kafka 2.7.1. */

const TYPES: ReadonlyMap<string, ConfigResourceType> = new Map([
  ["topics", "topic"],
  ["brokers", "broker"],
  ["broker-loggers", "broker-logger"],
  ["groups", "group"],
]);
const NO_CLIENT_METRICS = "client metrics are not supported";

/** One resource, or all of its type. */
interface Entity {
  readonly type: ConfigResourceType;
  /** "" for the cluster-wide default; undefined if no name is given. */
  readonly name: string | undefined;
}

/** Shorthand flags that give both the entity type and its name. */
const SHORT: readonly { readonly flag: string; readonly type: ConfigResourceType }[] = [
  { flag: "topic", type: "topic" },
  { flag: "group", type: "group" },
  { flag: "broker", type: "broker" },
  { flag: "broker-logger", type: "broker-logger" },
  { flag: "broker-defaults", type: "broker" },
];
const LONG = ["entity-type", "entity-name", "entity-default"];

export const CONFIGS_SPECS: readonly OptionSpec[] = [
  ...CONNECTION_OR_ZOOKEEPER_SPECS,
  { name: "describe", arg: "none", help: "Show configs." },
  { name: "alter", arg: "none", help: "Change configs." },
  {
    name: "entity-type",
    arg: "required",
    list: true,
    help: "topics, brokers, broker-loggers, groups, users, clients or ips.",
  },
  { name: "entity-name", arg: "required", list: true, help: "Topic name, broker id, group, user, client id or IP." },
  { name: "entity-default", arg: "none", help: "Select the defaults of brokers, users, clients or addresses." },
  { name: "topic", arg: "required", help: "Select the topic with this name." },
  { name: "group", arg: "required", help: "Select the group with this id." },
  { name: "broker", arg: "required", help: "Select the broker with this id." },
  { name: "broker-defaults", arg: "none", help: "Select the cluster-wide broker defaults." },
  { name: "broker-logger", arg: "required", help: "Select the loggers of the broker with this id." },
  { name: "user", arg: "required", help: "Select the user with this name." },
  { name: "user-defaults", arg: "none", help: "Select the default quotas of users." },
  { name: "client", arg: "required", help: "Select the client with this id." },
  { name: "client-defaults", arg: "none", help: "Select the default quotas of clients." },
  { name: "ip", arg: "required", help: "Select this IP address." },
  { name: "ip-defaults", arg: "none", help: "Select the default quota of addresses." },
  {
    name: "add-config",
    arg: "required",
    onlyWith: ["alter"],
    help: "Configs to set, as comma-separated name=value pairs. Put values with commas in brackets: a=1,b=[x,y]",
  },
  { name: "add-config-file", arg: "required", onlyWith: ["alter"], help: "Properties file with configs to set." },
  {
    name: "delete-config",
    arg: "required",
    split: true,
    onlyWith: ["alter"],
    help: "Comma-separated names of configs to remove.",
  },
  { name: "all", arg: "none", usedWith: ["describe"], help: "Also show static and default configs." },
  { name: "force", arg: "none", ignored: true, help: "No effect." },
  { name: "client-metrics", arg: "required", refused: NO_CLIENT_METRICS, help: "Not supported." },
  ZK_TLS_SPEC,
  {
    name: "bootstrap-controller",
    arg: "required",
    refused: "the controller is one of the brokers: use --bootstrap-server",
    help: "Not supported.",
  },
];

function check(options: GivenOptions): string | undefined {
  const entity = entityOf(options);
  if (typeof entity === "string") return entity;
  const changes = ["add-config", "add-config-file", "delete-config"];
  const lacksChange = options.has("alter") && !changes.some((change) => options.has(change));
  return (
    ("filter" in entity ? undefined : nameProblem(entity, options)) ??
    (lacksChange ? `--alter requires --${changes.join(" or --")}` : undefined) ??
    exactlyOne(options, ["describe", "alter"]) ??
    conflict(options, "zookeeper", ["bootstrap-server"]) ??
    conflict(options, "add-config", ["add-config-file"])
  );
}

function nameProblem({ type, name }: Entity, options: GivenOptions): string | undefined {
  if (options.has("alter") && (name === undefined || (name === "" && type !== "broker")))
    return `--alter requires a ${type} name${type === "broker" ? " or --entity-default" : ""}`;
  if (name === undefined || name === "")
    return type === "broker-logger" ? "broker-loggers requires a broker id" : undefined;
  if (type === "topic" || type === "group") return undefined;
  return /^\d+$/.test(name) ? undefined : `"${name}" is not a broker id`;
}

/** Returns the selected entity, or an error message. */
function entityOf(options: GivenOptions): Entity | Selection | string {
  const selection = selectionOf(options);
  if (selection !== undefined) return selection;
  const short = SHORT.filter(({ flag }) => options.has(flag));
  const [first] = short;
  if (first !== undefined) {
    if (short.length > 1) return `--${short.map(({ flag }) => flag).join(" and --")} can't be used together`;
    const long = LONG.find((flag) => options.has(flag));
    return long === undefined
      ? { type: first.type, name: options.one(first.flag) ?? "" }
      : `--${long} can't be used with --${first.flag}`;
  }
  const [typeName, ...others] = options.all("entity-type");
  if (typeName === undefined)
    return "--entity-type is required, or an option such as --topic, --broker, --user or --client";
  const type = TYPES.get(typeName);
  if (typeName === "client-metrics") return `--entity-type ${typeName}: ${NO_CLIENT_METRICS}`;
  if (type === undefined)
    return `--entity-type ${typeName}: expected ${[...TYPES.keys()].join(", ")}, users, clients or ips`;
  if (others.length > 0) return "only one --entity-type is allowed";
  const names = options.inOrder
    .filter(({ name }) => name === "entity-name" || name === "entity-default")
    .map(({ value }) => value ?? "");
  return names.length > 1 ? "only one --entity-name or --entity-default is allowed" : { type, name: names[0] };
}

const SCRIPT: Script = { name: "kafka-configs.sh", specs: CONFIGS_SPECS, check };

export const kafkaConfigs = adminScript(SCRIPT, async (options, io) => {
  await (options.has("alter") ? alter : describe)(options, io);
  return ScriptExit.ok;
});

async function describe(options: GivenOptions, io: AdminIo): Promise<void> {
  const entity = checked(options);
  if ("filter" in entity) return describeEntities(entity, options, io);
  const { type, name } = entity;
  const all = options.has("all");
  await administer(options, io, {
    atBroker: async ({ cluster }) => {
      for (const result of await describeConfigs(cluster, { type, name })) {
        // Like Apache's tool, print the heading even if the resource returned an error.
        printText(io.out, configsText(result.resource, result.entries, { all }));
        throwIfFailed(result);
      }
    },
    onZnodes: () => {
      if (all) throw new UsageError("--all needs the brokers' configs: use --bootstrap-server and --command-config");
      return describeZnodes(entity, io);
    },
  });
}

async function alter(options: GivenOptions, io: AdminIo): Promise<void> {
  const entity = checked(options);
  const edit = await editOf("filter" in entity ? parseUserConfigs : parseConfigs, options, io);
  if ("filter" in entity) return alterEntity(entity, edit, options, io);
  const { type, name = "" } = entity;
  await administer(options, io, {
    atBroker: async ({ cluster }) => {
      await alterConfigs(cluster, { type, name }, edit);
      printText(io.out, updatedLine({ type, name }));
    },
    onZnodes: () => alterZnode(entity, edit, io),
    mayBeFirst: type === "broker",
  });
}

async function editOf(parse: typeof parseConfigs, options: GivenOptions, { host, err }: AdminIo): Promise<ConfigEdit> {
  const properties = await readLiteralProperties({ disk: host.disk, file: fileOption(options, "add-config-file") });
  for (const notice of mistakeNotices(properties, [...properties.keys()])) err(notice);
  const fromFile = [...properties.values()].map(({ key, value }) => [key, value] as const);
  const added = options.one("add-config");
  const set = new Map([...fromFile, ...(added === undefined ? [] : parse(added, "--add-config"))]);
  return { set, unset: options.all("delete-config").map((key) => key.trim()) };
}

function checked(options: GivenOptions): Entity | Selection {
  const entity = entityOf(options);
  return must(typeof entity === "string" ? undefined : entity, "validated entity");
}
