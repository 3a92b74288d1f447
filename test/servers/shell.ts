import { run } from "../support/harness/processes.ts";

/** Runs a command and returns its standard output. Throws if it fails. */
export async function succeed(command: readonly string[], options: Parameters<typeof run>[2] = {}): Promise<string> {
  const [program = "", ...args] = command;
  const { code, stdout, stderr } = await run(program, args, { timeoutMs: 90_000, ...options });
  if (code !== 0) throw new Error(`${command.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
  return stdout;
}
