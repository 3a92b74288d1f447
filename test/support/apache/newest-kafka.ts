import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { JAVA, jvm } from "./jvm.ts";
import { eventually, freePort, run, ServerProcess } from "../harness/processes.ts";

type Settings = Readonly<Record<string, string | number | boolean>>;

export const NEWEST_KAFKA = "4.4.0";

/** A JVM takes many times its usual 5 s on a busy machine. */
export const JVM_MS_MAX = 120_000;

export function writeProperties(path: string, settings: Settings): string {
  writeFileSync(
    path,
    Object.entries(settings)
      .map((entry) => `${entry.join("=")}\n`)
      .join(""),
  );
  return path;
}

/** Starts one process of the newest Apache Kafka as broker and controller, and waits until it serves clients. */
export async function startNewestKafka(
  classPath: string,
  directory: string,
  settings: Settings,
  jvmOptions: readonly string[] = ["-Xmx512m"],
  formatOptions: readonly string[] = [],
): Promise<{ readonly bootstrap: string; readonly server: ServerProcess }> {
  const [bootstrap, controller] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const file = writeProperties(join(directory, "server.properties"), {
    "process.roles": "broker,controller",
    "node.id": 1,
    listeners: `PLAINTEXT://${bootstrap},CONTROLLER://${controller}`,
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": `1@${controller}`,
    "log.dirs": join(directory, "logs"),
    ...settings,
  });
  const java = (name: string): string[] => jvm(classPath, name, jvmOptions);
  const format = [
    ...java("kafka.tools.StorageTool"),
    "format",
    "-t",
    "MkU3OEVBNTcwNTJENDM2Qg",
    "-c",
    file,
    ...formatOptions,
  ];
  const { code, stdout, stderr } = await run(JAVA, format, { timeoutMs: JVM_MS_MAX });
  if (code !== 0) throw new Error(`Failed to format ${directory}: ${stdout}${stderr}`);
  const server = new ServerProcess(JAVA, [...java("kafka.Kafka"), file]);
  await eventually("Kafka has started", () => server.output.includes("Kafka Server started"), JVM_MS_MAX).catch(
    async (error: unknown) => {
      await server.stop("SIGKILL");
      throw new Error(`${String(error)}\n${server.output.slice(-3000)}`);
    },
  );
  return { bootstrap, server };
}
