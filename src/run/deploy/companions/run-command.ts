import { createInterface } from "node:readline";
import { OperationalError } from "../../../lib/error.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { bash } from "../remote/script.ts";
import { SilentServer, SSH_FAILED, type Ssh } from "../remote/ssh.ts";
import { userPaths } from "../remote/user-paths.ts";
import { recoverInput, WITH_VARIABLES } from "../roll/scripts.ts";
import { serviceEnvironment } from "../survey/environment.ts";

/** A login may print lines of its own first. */
const BEGIN = "@begin";

/**
 * Runs a server's own `odradek` with its broker's user and variables, and resolves with the exit code. It takes none of the
 * deployer's locks, so that a deploy which hangs can't hold up a take-over. Throws ERR_SSH, or a SilentServer if the command
 * prints nothing for `silenceMs`.
 */
export async function runCommand(
  ssh: Ssh,
  spec: ClusterSpec,
  words: readonly string[],
  {
    out,
    err,
    silenceMs,
  }: Readonly<Record<"out" | "err", (line: string) => void>> & { readonly silenceMs?: number | undefined },
  program = `${spec.paths.install}/bin/odradek`,
): Promise<number> {
  const variables = recoverInput(await serviceEnvironment(ssh, spec, "kafka"));
  const child = ssh.start(bash`
    ${userPaths(spec)}
    [ -x ${program} ] || { echo ${`${ssh.host} lacks ${program}. Run odradek deploy first.`} >&2; exit 1; }
    owner=$(systemctl show -p User kafka | cut -d= -f2)
    [ -n "$owner" ] || owner=${spec.user}
    echo; echo ${BEGIN}
    run_as "$owner" bash --norc -c ${WITH_VARIABLES} - ${program} ${words}`);
  child.stdin.end(variables);
  let hasBegun = false;
  createInterface(child.stdout).on("line", (line) => {
    if (hasBegun) out(line);
    hasBegun ||= line === BEGIN;
  });
  createInterface(child.stderr).on("line", err);
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on("close", resolve);
    if (silenceMs === undefined) return;
    const timer = setTimeout(() => {
      reject(new SilentServer(`odradek on ${ssh.host}`, silenceMs));
      child.kill();
      // The master holds the other ends until the remote command exits.
      for (const stream of [child.stdout, child.stderr]) stream.destroy();
    }, silenceMs);
    for (const stream of [child.stdout, child.stderr]) stream.on("data", () => timer.refresh());
    child.on("close", () => clearTimeout(timer));
  });
  if (code === null || code === SSH_FAILED)
    throw new OperationalError("ERR_SSH", `the ssh connection to ${ssh.host} was lost. Run the command again`);
  return code;
}
