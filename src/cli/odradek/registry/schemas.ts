import { InvalidArgumentError, Option, type Command } from "commander";
import { sendHttp } from "../../../host/real/http/http-request.ts";
import { UsageError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { RegistryClient, type Schema } from "../../../schemas/client.ts";
import { SCHEMA_TYPES, type SchemaReference, type SchemaType } from "../../../schemas/types.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { addRegistryAddressOptions, requireRegistry, type RegistryOptions } from "../../connection/registry-address.ts";
import { ExitCode } from "../../io/command-io.ts";
import { readUserText } from "../../options/user-file.ts";
import { fittedTable } from "../../print/table.ts";
import type { RunAdmin } from "../cluster-command.ts";
import { duration } from "../../options/quantities.ts";

interface SchemasOptions extends RegistryOptions {
  readonly timeout: number;
  readonly json?: boolean;
  readonly type?: string;
  readonly reference?: readonly SchemaReference[];
  readonly normalize?: boolean;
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
  if (!/^(?:latest|[1-9]\d{0,8})$/.test(version))
    throw new UsageError("the version must be a positive integer or latest");
  const schema = await client.version(subject, version === "latest" ? version : Number(version));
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
  const parent = program.command("schemas").description("list, show, check or register schemas in a schema registry");
  for (const [usage, description, action] of [
    ["list", "list the subjects with their latest versions", list],
    ["show <subject> [version]", "print a schema, by default the latest", show],
    ["check <subject> <file>", "check whether a schema may be registered; exits with 1 if not", check],
    ["register <subject> <file>", "register a schema as the subject's next version", register],
  ] as const) {
    const command = addRegistryAddressOptions(parent.command(usage).description(description))
      .option("--dir <directory>", "a local cluster", directory)
      .option("--timeout <duration>", "how long to wait for each response", duration, 30_000)
      .option("--json", "print JSON");
    if (action === check || action === register)
      command
        .addOption(
          new Option("--type <format>", "default: by .avsc, .proto or $schema").choices(["avro", "protobuf", "json"]),
        )
        .option("--reference <name=subject:version>", "a schema that this one uses; repeatable", addReference);
    if (action === register) command.option("--normalize", "register the normalized form");
    command.action(() =>
      run(async (io) => {
        const options = command.opts<SchemasOptions>();
        const client = new RegistryClient(await requireRegistry(options, io.host.disk), sendHttp, options.timeout);
        return action(client, command.args, options, io);
      }),
    );
  }
}
