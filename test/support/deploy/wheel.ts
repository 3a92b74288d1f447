import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { must } from "../../../src/lib/assert.ts";
import { packageRoot } from "../harness/package-root.ts";
import { run } from "../harness/processes.ts";
import { DOWNLOADS_ENV } from "./pinned-runtime.ts";

/** npm may need the extra certificates to reach its registry. */
const ONLINE = { NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"] };

async function succeed(
  command: string,
  args: readonly string[],
  options: Parameters<typeof run>[2] = {},
): Promise<string> {
  const { code, stdout, stderr } = await run(command, args, { timeoutMs: 280_000, ...options });
  if (code !== 0) throw new Error(`${command} ${args.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
  return stdout;
}

/** Builds this machine's wheel below `directory`, unless ODRADEK_TEST_WHEEL names one. */
export async function buildWheel(directory: string): Promise<string> {
  const given = process.env["ODRADEK_TEST_WHEEL"];
  if (given !== undefined) return resolve(given);
  const out = join(directory, "wheel");
  await runWheels("--platform", `linux-${process.arch}`, "--out", out);
  return join(out, must(readdirSync(out)[0], "the wheel"));
}

export function runWheels(...args: readonly string[]): Promise<string> {
  return succeed(process.execPath, [join(packageRoot, "scripts/wheels.js"), ...args], {
    env: { ...ONLINE, ...DOWNLOADS_ENV },
  });
}

export class VirtualEnvironment {
  readonly path: string;
  readonly bin: string;

  private constructor(path: string) {
    this.path = path;
    this.bin = join(path, "bin");
  }

  static async create(path: string): Promise<VirtualEnvironment> {
    await succeed("python3", ["-m", "venv", path]);
    return new VirtualEnvironment(path);
  }

  /** Runs one of its programs in it, with no others on the PATH. Throws if that fails. */
  run(program: string, ...args: readonly string[]): Promise<string> {
    const env = { PATH: this.bin, VIRTUAL_ENV: this.path, NO_COLOR: "1" };
    return succeed(join(this.bin, program), args, { cwd: this.path, env });
  }
}
