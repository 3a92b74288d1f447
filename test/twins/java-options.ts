import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { JAVA } from "../support/apache/jvm.ts";
import { CACHE } from "../support/harness/cache.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

const OPTIONS = ["-Xms64m", "-Xmx192m", "-XX:CompileThresholdScaling=5", "-XX:-UsePerfData"];

/**
 * Apache's brokers live for seconds here, and spend most of their CPU time loading classes. These options give them a
 * static archive of the classes that they load during `exercise`, which runs only if the cache has no archive.
 */
export async function fastJavaOptions(
  classPath: string,
  exercise: (javaOptions: readonly string[]) => Promise<unknown>,
): Promise<string[]> {
  const { stderr: version } = await run(JAVA, ["-cp", classPath, "-version"]);
  const archive = join(
    CACHE,
    "twins",
    `${createHash("sha256")
      .update(version + classPath)
      .digest("hex")}.jsa`,
  );
  if (!existsSync(archive)) {
    const lists = temporaryDirectory();
    try {
      await exercise([...OPTIONS, `-XX:DumpLoadedClassList=${lists.path}/%p`]);
      await writeArchive(archive, classPath, mergeLists(lists.path));
    } finally {
      lists.remove();
    }
  }
  return [...OPTIONS, `-XX:SharedArchiveFile=${archive}`];
}

function mergeLists(directory: string): string {
  // A killed process may have left its last line incomplete.
  const lines = readdirSync(directory).flatMap((name) =>
    readFileSync(join(directory, name), "utf8").split("\n").slice(0, -1),
  );
  const merged = join(directory, "merged");
  writeFileSync(merged, [...new Set(lines.map((line) => `${line.replace(/ id: .*/, "")}\n`))].join(""));
  return merged;
}

async function writeArchive(archive: string, classPath: string, list: string): Promise<void> {
  mkdirSync(dirname(archive), { recursive: true });
  const partial = `${archive}.${process.pid}`;
  const args = [
    "-Xshare:dump",
    `-XX:SharedClassListFile=${list}`,
    `-XX:SharedArchiveFile=${partial}`,
    "-cp",
    classPath,
  ];
  const { code, stdout, stderr } = await run(JAVA, ["-XX:+UseSerialGC", ...args], { timeoutMs: 300_000 });
  if (code !== 0) throw new Error(`java failed to archive Apache's classes: ${stdout.slice(-2000)}${stderr}`);
  renameSync(partial, archive);
}
