import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished } from "vitest";
import { freePlace } from "../support/clusters/local-cluster.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";

/** The files that hold the site's path or ports. */
const PLACED = [
  ...["server", "zookeeper"].map((name) => `odradek-data/node-1/config/${name}.properties`),
  ...["admin", "alice"].map((name) => `config/odradek/profiles/${name}.properties`),
  ...["properties", "application.properties", "librdkafka.properties", "kafkajs.json"].map(
    (kind) => `odradek-data/clients/admin.${kind}`,
  ),
  "odradek-data/node-1/logs/.zookeeper-session",
];

/** A working directory with a secure local node, backups and profiles, used by the programs of one built checkout. */
export async function storedSite(release: string) {
  const place = await freePlace();
  const at = (path: string): string => join(place.directory, path);
  const program = join(release, "bin/odradek");
  const env = { XDG_CONFIG_HOME: at("config"), ODRADEK_PROFILE: undefined };
  let node: ServerProcess | undefined;
  const commands: ServerProcess[] = [];
  onTestFinished(async () => {
    for (const command of commands) await command.stop();
    await node?.stop();
    place.remove();
  });
  const attempt = (line: string, input = "", variables = {}) =>
    run(process.execPath, [program, ...line.split(" ")], {
      cwd: place.directory,
      env: { ...env, ...variables },
      input,
      timeoutMs: 60_000,
    });
  const odradek = async (line: string, input = ""): Promise<string> => {
    const { code, stdout, stderr } = await attempt(line, input);
    expect(code, `${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  };
  const edit = (path: string, change: (text: string) => string): void =>
    writeFileSync(at(path), change(readFileSync(at(path), "utf8")));
  const placed = () => PLACED.filter((path) => existsSync(at(path)));
  const placeholders = [
    ["@DIRECTORY@", place.directory],
    ...[0, 3, 6, 9].map((above) => [`@PORT+${above}@`, String(place.kafkaPort + above)]),
  ];
  const withPlaceholders = (text: string): string =>
    placeholders.reduce((edited, [name, value]) => edited.replaceAll(value, name), text);
  const withoutPlaceholders = (text: string): string =>
    placeholders.reduce((edited, [name, value]) => edited.replaceAll(name, value), text);

  return {
    at,
    attempt,
    odradek,
    edit,
    withPlaceholders,
    withoutPlaceholders,
    bootstrap: `localhost:${place.kafkaPort}`,
    zookeeper: `localhost:${place.kafkaPort + 3}`,
    /** Starts a command that ends with the test. */
    spawn(line: string): ServerProcess {
      const command = new ServerProcess(process.execPath, [program, ...line.split(" ")], { cwd: place.directory, env });
      commands.push(command);
      return command;
    },
    start: async (...flags: readonly string[]): Promise<void> => {
      const args = [program, "up", "--no-console", ...place.flags, "--dir", at("odradek-data"), ...flags];
      const started = new ServerProcess(process.execPath, args, { env });
      node = started;
      await eventually("the node is ready", () => {
        if (!started.running) throw new Error(started.output);
        return /^ready/m.test(started.output);
      });
    },
    stop: () => node.stop(),
    /** The next start issues new ones. */
    removeCertificates(): void {
      for (const path of ["node-1/security/node.pem", "clients/admin.zookeeper.pem"])
        rmSync(at(`odradek-data/${path}`));
    },
    kafkajs: () =>
      new Kafka({
        ...JSON.parse(readFileSync(at("odradek-data/clients/admin.kafkajs.json"), "utf8")),
        logLevel: logLevel.NOTHING,
        retry: { retries: 10 },
      }),
    async pack(fixture: string): Promise<void> {
      for (const path of placed()) edit(path, withPlaceholders);
      const plain = ["--owner=0", "--group=0", "--numeric-owner", "--exclude=.odradek-ballast*"];
      expect(await run("tar", ["-czSf", fixture, ...plain, "-C", place.directory, "."])).toMatchObject({ code: 0 });
    },
    async unpack(fixture: string): Promise<void> {
      expect(await run("tar", ["-xzf", fixture, "-C", place.directory])).toMatchObject({ code: 0 });
      for (const path of placed()) edit(path, withoutPlaceholders);
    },
  };
}

export type StoredSite = Awaited<ReturnType<typeof storedSite>>;
