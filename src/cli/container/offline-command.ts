import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { installationDirectory } from "../../run/node/installed/files.ts";
import { writeConfig } from "./files.ts";
import { planContainer } from "./run.ts";

/** Runs `odradek WORDS` on the container's volume, with the config files that its servers would get. Returns the exit code. */
export async function runOfflineCommand(words: readonly string[]): Promise<number> {
  const { plan } = await planContainer();
  writeConfig(plan);
  const program = `${installationDirectory()}/dist/bundle/odradek.js`;
  const child = spawn(process.execPath, [program, ...words, "--dir", plan.runDirectory], {
    stdio: "inherit",
    env: { ...process.env, ...plan.environment },
  });
  // The first process of a container ignores the signals that it does not handle.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
  await once(child, "exit");
  return child.exitCode ?? 1;
}
