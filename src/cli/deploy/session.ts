import process from "node:process";
import type { CheckResult, Finding } from "../../admin/finding.ts";
import { loadClusterFile } from "../../run/deploy/cluster-file/load.ts";
import type { ClusterSpec, HostSpec } from "../../run/deploy/cluster-file/spec.ts";
import { Fleet, type Patience } from "../../run/deploy/remote/fleet.ts";
import { tunnelledTls } from "../../run/deploy/remote/tunnel-connection.ts";
import { withSavedState } from "../../run/deploy/saved-state/file.ts";
import { accessOf, readVault } from "../../run/deploy/security/vault.ts";
import type { Site } from "../../run/deploy/survey/survey.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { joined, type Printable } from "../../lib/text/printable.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { sudoPasswordFrom } from "./sudo-password.ts";

/** The options of every command that works on the servers of a cluster file. */
export interface SiteOptions {
  readonly file: string;
  readonly sshOption?: readonly string[];
  readonly sudoPasswordFile?: string;
  readonly skip?: readonly string[];
  readonly json?: boolean;
  readonly patience?: Patience;
}

const INTERRUPTS = { SIGINT: 130, SIGTERM: 143 } as const;
const AFTER_DROPPED_CONNECTION =
  "An ssh connection was dropped. The command is safe to repeat: once the server can be reached, run it again to go on.";

/** Runs `work` with the cluster file's servers at hand. An interrupt ends the process, after `onInterrupt`. */
export async function withSite<T>(
  options: SiteOptions,
  io: AdminIo,
  work: (site: Site) => Promise<T>,
  onInterrupt?: () => number | undefined,
): Promise<T> {
  const { disk } = io.host;
  const spec = await withSavedState(disk, await loadClusterFile(disk, options.file));
  return withServers(spec, options, io, work, onInterrupt);
}

export async function withServers<T>(
  spec: ClusterSpec,
  { sshOption = [], sudoPasswordFile, skip = [], patience }: SiteOptions,
  io: AdminIo,
  work: (site: Site) => Promise<T>,
  onInterrupt: () => number | undefined = () => undefined,
): Promise<T> {
  const skipped = skip.flatMap((name) => chosenNodes(spec, name));
  if (spec.nodes.every((node) => skipped.includes(node))) throw new UsageError("--skip leaves no node to work on");
  const vault = spec.security ? await readVault(io.host, spec) : undefined;
  const fleet = new Fleet(
    { ...spec.ssh, options: [...sshOption, ...spec.ssh.options] },
    await sudoPasswordFrom(sudoPasswordFile),
    patience,
  );
  const interrupt = (signal: keyof typeof INTERRUPTS): void => {
    fleet.close();
    process.exit(onInterrupt() ?? INTERRUPTS[signal]);
  };
  for (const signal of Object.keys(INTERRUPTS)) process.on(signal, interrupt);
  try {
    const host = { ...io.host, net: fleet.network, tls: tunnelledTls(io.host.tls) };
    return await work({ spec, fleet, skipped, host, vault, access: vault && accessOf(vault) });
  } catch (error) {
    if (!(error instanceof OperationalError) || !fleet.hasDroppedConnection) throw error;
    throw new OperationalError(error.code, joined([error.text, AFTER_DROPPED_CONNECTION], "\n"), { cause: error });
  } finally {
    for (const signal of Object.keys(INTERRUPTS)) process.off(signal, interrupt);
    fleet.close();
  }
}

/** Where text for people goes: to the standard error if the output is JSON. */
export function humanOutput({ json }: SiteOptions, io: AdminIo): (line: Printable) => void {
  return json === true ? io.err : io.out;
}

/** All nodes, or the one with this id or address. Throws ERR_USAGE. */
export function chosenNodes({ nodes, file }: ClusterSpec, name: string | undefined): readonly HostSpec[] {
  const chosen = nodes.filter(({ id, address }) => name === undefined || [String(id), address].includes(name));
  if (chosen.length > 0) return chosen;
  throw new UsageError(`there is no node ${name}: ${file} has ${nodes.map(({ id }) => id).join(", ")}`);
}

export function findingsOf(checks: readonly CheckResult[]): (Finding & { readonly check: string })[] {
  return checks.flatMap(({ name, findings }) => findings.map((finding) => ({ check: name, ...finding })));
}

export function hasProblem(checks: readonly CheckResult[]): boolean {
  return findingsOf(checks).some(({ severity }) => severity === "problem");
}

/** For a command that reports problems in an error. */
export function findingsText(findings: readonly Finding[]): string {
  return findings.map(({ message, fix, commands }) => [message, fix, commands.join("; ")].join(" ").trim()).join(" ");
}
