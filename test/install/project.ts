import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { artifact, buildIdentity } from "../support/harness/artifacts.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory, type Finished } from "../support/harness/processes.ts";

/** An empty npm project without a lockfile, as a new user has. */
export class Project {
  readonly #directory = temporaryDirectory();
  readonly path = this.#directory.path;

  constructor() {
    this.write("package.json", '{ "private": true }');
  }

  write(name: string, text: string): void {
    mkdirSync(dirname(join(this.path, name)), { recursive: true });
    writeFileSync(join(this.path, name), text);
  }

  run(command: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Finished> {
    const quiet = {
      npm_config_audit: "false",
      npm_config_fund: "false",
      npm_config_update_notifier: "false",
      npm_config_loglevel: "error",
    };
    // npm may need the extra certificates to reach its registry.
    const certificates = command === "npm" ? { NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"] } : {};
    return run(command, args, { cwd: this.path, timeoutMs: 280_000, env: { ...quiet, ...certificates, ...env } });
  }

  /** Runs an installed bin; npx must not fetch a package of that name. */
  npx(args: readonly string[], env?: Readonly<Record<string, string>>): Promise<Finished> {
    return this.run("npx", ["--no", "--", ...args], env);
  }

  async install(...packages: readonly string[]): Promise<void> {
    await this.#npm("install", "--no-package-lock", ...packages);
  }

  /** Packs the checkout into this project, and returns the file's path and what it holds. */
  async pack(): Promise<{ readonly tarball: string; readonly files: readonly string[] }> {
    const report = await artifact({ name: "package", extension: ".json", otherInputs: buildIdentity() }, async (to) =>
      writeFileSync(join(to, "report.json"), await this.#npm("pack", "--json", "--pack-destination", to, packageRoot)),
    );
    const [{ filename, files }] = JSON.parse(readFileSync(report, "utf8"));
    cpSync(join(dirname(report), filename), join(this.path, filename));
    return { tarball: join(this.path, filename), files: files.map(({ path }: { path: string }) => path) };
  }

  remove(): void {
    this.#directory.remove();
  }

  async #npm(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run("npm", args);
    if (code !== 0) throw new Error(`npm ${args.join(" ")} failed:\n${stdout}${stderr}`);
    return stdout;
  }
}

/** The source of a function that sends one record with kafkajs and returns what it reads back. Needs `Kafka`. */
export const ROUND_TRIP = `
async function roundTrip(bootstrapServers) {
  const kafka = new Kafka({ brokers: bootstrapServers.split(","), logLevel: 0 });
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: "greetings", acks: -1, messages: [{ value: "hello" }] });
  await producer.disconnect();
  const consumer = kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 50 });
  await consumer.connect();
  await consumer.subscribe({ topic: "greetings", fromBeginning: true });
  const value = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(message.value.toString()) }).catch(reject);
  });
  await consumer.disconnect();
  return value;
}
`;
