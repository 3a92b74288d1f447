import { InvalidArgumentError, type Command } from "commander";
import type { Admin } from "../../../admin/admin.ts";
import { connectionLines, locksOut, surveyConnections } from "../../../admin/user-connections.ts";
import { createUser, deleteUser, existingUser, setPassword, superUsers } from "../../../admin/users.ts";
import { describeScramUsers, type ScramUser } from "../../../kafka/client/admin/scram-users.ts";
import { isScram, scramMechanisms, type ScramMechanism } from "../../../kafka/security/sasl/mechanism.ts";
import { ITERATIONS_MAX, ITERATIONS_MIN } from "../../../kafka/security/sasl/scram-credential.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { readNewPassword } from "../../options/new-password.ts";
import { fittedTable } from "../../print/table.ts";
import { clusterCommand, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { canAsk, requireConsent } from "../../io/consent.ts";
import { dryRunOption, type DryRunOptions } from "../../options/dry-run.ts";

interface ChangeOptions extends ClusterOptions, DryRunOptions {
  readonly yes?: boolean;
}

const YES = ["-y, --yes", "do not ask on a terminal if clients are connected as the user"] as const;

export interface PasswordOptions extends ChangeOptions {
  readonly passwordFile?: string;
  readonly mechanism?: readonly ScramMechanism[];
  readonly iterations?: number;
}

export async function listCommand(options: ClusterOptions, io: AdminIo): Promise<number> {
  const users = await withCluster(options, io, ({ client }) => describeScramUsers(client));
  if (options.json === true) io.out(JSON.stringify(users));
  else if (users.length === 0) io.err("no users: add one with odradek users create NAME");
  else for (const line of fittedTable(["USER", "MECHANISM", "ITERATIONS"], users.flatMap(rowsOf))) io.out(line);
  return ExitCode.ok;
}

function rowsOf({ user, credentials, error }: ScramUser): (string | number | null)[][] {
  if (error !== undefined) return [[user, error, null]];
  return credentials.map(({ mechanism, iterations }) => [user, mechanism, iterations]);
}

/** Says who is connected as the user. Throws ERR_CANCELLED if the operator does not agree. A script is never asked. */
async function confirmLockOut({ client }: Admin, user: string, options: ChangeOptions, io: AdminIo): Promise<void> {
  await existingUser(client, user);
  const surveyed = await surveyConnections(client, [user]);
  for (const line of connectionLines(surveyed)) io.err(`warning: ${line}`);
  if (!surveyed.some(locksOut)) return;
  io.err("to change a password without failed logins, first move the clients to a second user");
  if (canAsk() && options.dryRun !== true) await requireConsent("Lock these clients out?", options);
}

export async function passwordCommand(
  action: "create" | "set-password",
  user: string,
  options: PasswordOptions,
  io: AdminIo,
): Promise<number> {
  const password = await readNewPassword(io, options.passwordFile);
  const given = { password, mechanisms: options.mechanism, iterations: options.iterations };
  const write = action === "create" ? createUser : setPassword;
  const [privileged, written] = await withCluster(options, io, async (admin) => {
    if (action === "set-password") await confirmLockOut(admin, user, options, io);
    return [action === "create" ? await superUsers(admin) : undefined, await write(admin.client, user, given)] as const;
  });
  if (privileged?.includes(user) === true)
    io.err(
      `warning: ${user} is in the brokers' super.users, so this password may do everything, whatever the ACLs say`,
    );
  const mechanisms = written.credentials.map(({ mechanism }) => mechanism).join(" and ");
  if (options.json === true) io.out(JSON.stringify(written));
  else io.out(`${action === "create" ? "created" : "set the password of"} user ${user} for ${mechanisms}`);
  return ExitCode.ok;
}

export async function deleteCommand(user: string, options: ChangeOptions, io: AdminIo): Promise<number> {
  await withCluster(options, io, async (admin) => {
    await confirmLockOut(admin, user, options, io);
    await deleteUser(admin.client, user, options);
  });
  const deleted = options.dryRun !== true;
  io.out(
    options.json === true ? JSON.stringify({ user, deleted }) : `${deleted ? "deleted" : "would delete"} user ${user}`,
  );
  return ExitCode.ok;
}

function addMechanism(text: string, before: readonly ScramMechanism[] = []): readonly ScramMechanism[] {
  const name = text.toUpperCase();
  if (!isScram(name)) throw new InvalidArgumentError(`expected ${scramMechanisms.join(" or ")}.`);
  return [...before, name];
}

function iterationCount(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) < ITERATIONS_MIN || Number(text) > ITERATIONS_MAX)
    throw new InvalidArgumentError(`expected ${ITERATIONS_MIN} to ${ITERATIONS_MAX}.`);
  return Number(text);
}

export function addUsers(program: Command, directory: string, run: RunAdmin): void {
  const parent = program.command("users").description("list, create or delete SCRAM users, and set their passwords");
  clusterCommand(parent, "list", "list the users and their mechanisms", directory).action((options: ClusterOptions) =>
    run((io) => listCommand(options, io)),
  );
  for (const [action, description, mechanisms, iterations] of [
    ["create", "create a user", "both", ITERATIONS_MIN],
    ["set-password", "replace a user's password", "those that the user has", "as before"],
  ] as const) {
    const command = clusterCommand(parent, `${action} <user>`, description, directory)
      .option("--password-file <file>", "file that holds the password (default: ask, or read standard input)")
      .option(
        "--mechanism <name>",
        `${scramMechanisms.join(" or ")}; repeatable (default: ${mechanisms})`,
        addMechanism,
      )
      .option("--iterations <n>", `cost of hashing the password (default: ${iterations})`, iterationCount)
      .action((user: string, options: PasswordOptions) => run((io) => passwordCommand(action, user, options, io)));
    if (action === "set-password") command.option(...YES);
  }
  clusterCommand(
    parent,
    "delete <user>",
    "delete a user's credentials and close its connections; its ACLs and quotas stay",
    directory,
  )
    .option(...YES)
    .addOption(dryRunOption())
    .action((user: string, options: ClusterOptions) => run((io) => deleteCommand(user, options, io)));
}
