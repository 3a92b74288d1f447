import { InvalidArgumentError, type Command } from "commander";
import type { Admin } from "../../admin/admin.ts";
import { bootstrapOf, type BootstrapOptions } from "../connection/bootstrap.ts";
import { securityOf } from "../connection/client-security.ts";
import { withAdmin, type AdminIo, type SessionOptions } from "../connection/admin-session.ts";
import { addBootstrapOptions } from "./bootstrap-options.ts";
import { duration } from "../options/quantities.ts";

/** Options shared by the `topics`, `groups` and `transactions` subcommands. */
export interface ClusterOptions extends BootstrapOptions {
  readonly json?: boolean;
  readonly timeout: number;
}

/** Runs a command and uses its result as the process's exit code. */
export type RunAdmin = (command: (io: AdminIo) => Promise<number>) => Promise<void>;

const TIMEOUT_MS = 30_000;

/** Adds a subcommand with the shared options. */
export function clusterCommand(parent: Command, usage: string, description: string, directory: string): Command {
  return addBootstrapOptions(parent.command(usage).description(description), directory)
    .option("--timeout <duration>", "how long to wait for the cluster", duration, TIMEOUT_MS)
    .option("--json", "print JSON");
}

export async function withCluster<T>(
  options: ClusterOptions & Pick<SessionOptions, "poolResponses">,
  io: AdminIo,
  work: (admin: Admin) => Promise<T>,
): Promise<T> {
  return withAdmin(
    io,
    {
      bootstrap: await bootstrapOf(options),
      security: await securityOf(options, io),
      clientId: "odradek",
      requestTimeoutMs: options.timeout,
      totalTimeoutMs: options.timeout,
      poolResponses: options.poolResponses ?? false,
    },
    work,
  );
}

export function positive(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value) || value < 1)
    throw new InvalidArgumentError("expected a positive integer.");
  return value;
}

export function wholeNumber(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value))
    throw new InvalidArgumentError("expected a non-negative integer.");
  return value;
}

/** Collects the values of a repeatable option. */
export function collect(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), text];
}
