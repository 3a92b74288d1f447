import { InvalidArgumentError, Option, type Command } from "commander";
import { sendHttp } from "../../../host/real/http/http-request.ts";
import { UsageError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { ignoreNotFound, RegistryClient, RegistryError, type Schema } from "../../../schemas/client.ts";
import {
  COMPATIBILITY_LEVELS,
  SCHEMA_TYPES,
  type CompatibilityLevel,
  type SchemaReference,
  type SchemaType,
} from "../../../schemas/types.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { addRegistryAddressOptions, requireRegistry, type RegistryOptions } from "../../connection/registry-address.ts";
import { ExitCode } from "../../io/command-io.ts";
import { readUserText } from "../../options/user-file.ts";
import { fittedTable } from "../../print/table.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { duration } from "../../options/quantities.ts";
import { addProfileOption } from "../../profiles/option.ts";
import { dryRunOption, withDryRun, type DryRunOptions } from "../../options/dry-run.ts";
import { useConfiguredBrokers } from "../command-config.ts";

interface SchemasOptions extends RegistryOptions, DryRunOptions {
  readonly timeout: number;
  readonly json?: boolean;
  readonly type?: string;
  readonly reference?: readonly SchemaReference[];
  readonly normalize?: boolean;
  readonly permanent?: boolean;
  readonly global?: boolean;
  readonly set?: CompatibilityLevel;
  readonly unset?: boolean;
}

type Action = (
  client: RegistryClient,
  words: readonly string[],
  options: SchemasOptions,
  io: AdminIo,
) => Promise<number>;

const TYPES_BY_EXTENSION: Readonly<Record<string, SchemaType>> = { avsc: "AVRO", proto: "PROTOBUF" };
const LOOKUPS_AT_ONCE = 16;

const list: Action = async (client, _words, { json }, io) => {
  const subjects = await client.subjects();
  const rows: { subject: string; schemaType: string; version: number; id: number }[] = [];
  for (let at = 0; at < subjects.length; at += LOOKUPS_AT_ONCE) {
    const latest = await Promise.all(
      subjects.slice(at, at + LOOKUPS_AT_ONCE).map((name) => client.version(name, "latest")),
    );
    pushAll(
      rows,
      latest.map(({ subject, schemaType, version, id }) => ({ subject, schemaType, version, id })),
    );
  }
  if (json === true) io.out(JSON.stringify({ subjects: rows }));
  else
    for (const line of fittedTable(
      ["SUBJECT", "TYPE", "VERSION", "ID"],
      rows.map((row) => Object.values(row)),
    ))
      io.out(line);
  return ExitCode.ok;
};

const show: Action = async (client, [subject = "", version = "latest"], { json }, io) => {
  const schema = await client.version(subject, parseVersion(version));
  if (json === true)
    io.out(
      JSON.stringify({
        ...schema,
        versions: await client.versions(subject),
        compatibility: await client.level(subject),
      }),
    );
  else io.data(schema.schema.trimEnd());
  return ExitCode.ok;
};

const check: Action = async (client, [subject = "", file = ""], options, io) => {
  const reasons = await client.check(subject, await readSchema(file, options, io));
  const level = await client.level(subject);
  if (options.json === true)
    io.out(JSON.stringify({ subject, compatibility: level, compatible: reasons.length === 0, reasons }));
  else {
    io.out(`${file} is ${reasons.length === 0 ? "" : "not "}compatible with ${subject} (${level})`);
    for (const reason of reasons) io.out(`  ${reason}`);
  }
  return reasons.length === 0 ? ExitCode.ok : ExitCode.failed;
};

const register: Action = async (client, [subject = "", file = ""], options, io) => {
  const id = await client.register(subject, await readSchema(file, options, io), options.normalize);
  io.out(
    options.json === true ? JSON.stringify({ subject, id }) : `${file} is registered under ${subject} with id ${id}`,
  );
  return ExitCode.ok;
};

const remove: Action = async (client, [subject = "", versionText], options, io) => {
  const { permanent = false, dryRun = false } = options;
  const version = versionText === undefined ? undefined : parseVersion(versionText);
  nameRegistry(client, options, io);
  const versions = await (dryRun ? versionsToDelete : deleteVersions)(client, { subject, version, permanent }).catch(
    rethrowWithFlag,
  );
  const what = `${versions.length === 1 ? "version" : "versions"} ${versions.join(", ")} of ${subject}`;
  if (options.json === true) io.out(JSON.stringify(withDryRun({ subject, versions, permanent }, options)));
  else if (dryRun) io.out(`would ${permanent ? "permanently delete" : "soft-delete"} ${what}`);
  else io.out(`${permanent ? "permanently deleted" : "soft-deleted"} ${what}`);
  return ExitCode.ok;
};

interface Deletion {
  readonly subject: string;
  readonly version: number | "latest" | undefined;
  readonly permanent: boolean;
}

async function deleteVersions(client: RegistryClient, { subject, version, permanent }: Deletion): Promise<number[]> {
  if (version === undefined) return client.deleteSubject(subject, { permanent });
  return [await client.deleteVersion(subject, version, { permanent })];
}

async function versionsToDelete(client: RegistryClient, { subject, version, permanent }: Deletion): Promise<number[]> {
  if (version === undefined) return client.versions(subject, permanent);
  return [(await client.version(subject, version, permanent && version !== "latest")).version];
}

/** The registry's advice names a parameter of its API. */
function rethrowWithFlag(error: unknown): never {
  if (!(error instanceof RegistryError)) throw error;
  throw new RegistryError(error.status, error.message.replace(/\??permanent=true/, "--permanent"));
}

const compatibility: Action = async (client, [subject], options, io) => {
  const { set, unset = false, global = false } = options;
  if (global && subject !== undefined) throw new UsageError("give either a subject or --global");
  const isChange = set !== undefined || unset;
  const isScopeNamed = global || subject !== undefined;
  if (isChange && !isScopeNamed)
    throw new UsageError("name a subject, or give --global to change the registry's level");
  if (isChange) nameRegistry(client, options, io);
  if (subject !== undefined) await checkSubject(client, subject, options, io);
  if (set !== undefined) await client.setLevel(subject, set);
  if (unset) await client.unsetLevel(subject);
  const level = await client.level(subject);
  const inherited = subject !== undefined && (await client.ownLevel(subject)) === undefined;
  if (options.json === true) io.out(JSON.stringify({ subject: subject ?? null, compatibility: level, inherited }));
  else io.out(inherited ? `${level} (inherited)` : level);
  return ExitCode.ok;
};

/** A registry reports a level for any name, even a misspelt one. But a level may be set before the first version. */
async function checkSubject(
  client: RegistryClient,
  subject: string,
  { set }: SchemasOptions,
  io: AdminIo,
): Promise<void> {
  if ((await client.ownLevel(subject)) !== undefined) return;
  if (set === undefined) await client.versions(subject);
  else if ((await client.versions(subject).catch(ignoreNotFound)) === undefined)
    io.err(`warning: subject ${subject} has no schemas yet`);
}

function nameRegistry({ url }: RegistryClient, { activeProfile, registry }: SchemasOptions, { err }: AdminIo): void {
  const profile = registry ? undefined : activeProfile;
  err(profile === undefined ? `registry: ${url}` : `registry: ${url} (profile ${profile.name})`);
}

function parseVersion(text: string): number | "latest" {
  if (text === "latest") return text;
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new UsageError("the version must be a positive integer or latest");
  return Number(text);
}

function parseLevel(text: string): CompatibilityLevel {
  const level = COMPATIBILITY_LEVELS.find((one) => one === text.toUpperCase());
  if (level === undefined) throw new InvalidArgumentError(`expected one of ${COMPATIBILITY_LEVELS.join(", ")}.`);
  return level;
}

async function readSchema(path: string, { type, reference = [] }: SchemasOptions, { host }: AdminIo): Promise<Schema> {
  const schema = await readUserText(host.disk, { option: "the schema", path });
  const schemaType =
    SCHEMA_TYPES.find((one) => one === type?.toUpperCase()) ??
    Object.entries(TYPES_BY_EXTENSION).find(([extension]) => path.toLowerCase().endsWith(`.${extension}`))?.[1] ??
    (schema.includes('"$schema"') ? "JSON" : undefined);
  if (schemaType === undefined)
    throw new UsageError(`the format of ${path} is not known: give --type avro, protobuf or json`);
  return { schemaType, schema, references: reference };
}

function addReference(text: string, before: readonly SchemaReference[] = []): SchemaReference[] {
  const [, name, subject, version] = /^([^=]+)=(.+):([1-9]\d{0,8})$/.exec(text) ?? [];
  if (name === undefined || subject === undefined) throw new InvalidArgumentError("expected NAME=SUBJECT:VERSION.");
  return [...before, { name, subject, version: Number(version) }];
}

export function addSchemas(program: Command, directory: string, run: RunAdmin): void {
  const parent = program
    .command("schemas")
    .description("list, show, check, register or delete schemas, and set their compatibility");
  for (const [usage, description, action] of [
    ["list", "list the subjects with their latest versions", list],
    ["show <subject> [version]", "print a schema, by default the latest", show],
    ["check <subject> <file>", "check whether a schema may be registered; exits with 1 if not", check],
    ["register <subject> <file>", "register a schema as the subject's next version", register],
    ["delete <subject> [version]", "delete a subject, or one version; existing records stay readable", remove],
    ["compatibility [subject]", "show or set the compatibility level of a subject, or of the registry", compatibility],
  ] as const) {
    const command = addRegistryAddressOptions(
      addProfileOption(parent.command(usage).description(description), "registry"),
    )
      .option("--dir <directory>", "a local cluster", directory)
      .option("--command-config <file>", "client properties that have schema.registry.url")
      .hook("preAction", useConfiguredBrokers)
      .option("--timeout <duration>", "how long to wait for each response", duration, 30_000)
      .option("--json", "print JSON");
    if (action === check || action === register)
      command
        .addOption(
          new Option("--type <format>", "default: by .avsc, .proto or $schema").choices(["avro", "protobuf", "json"]),
        )
        .option("--reference <name=subject:version>", "a schema that this one uses; repeatable", addReference);
    if (action === register) command.option("--normalize", "register the normalized form");
    if (action === remove)
      command
        .option("--permanent", "delete for good; records that use it may become unreadable")
        .addOption(dryRunOption());
    if (action === compatibility)
      command
        .addOption(new Option("--set <level>", "set the level").choices(COMPATIBILITY_LEVELS).argParser(parseLevel))
        .addOption(new Option("--unset", "return to the inherited or default level").conflicts("set"))
        .option("--global", "the registry's level, which subjects without their own inherit");
    command.action(() =>
      run(async (io) => {
        const options = command.opts<SchemasOptions>();
        const client = new RegistryClient(await requireRegistry(options, io.host.disk), sendHttp, options.timeout);
        return action(client, command.args, options, io);
      }),
    );
  }
}
