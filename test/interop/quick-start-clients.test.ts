import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { JAVA } from "../support/apache/jvm.ts";
import { JavaTools, JVM } from "../support/client-matrix/drivers/java.ts";
import { StartedCluster } from "../support/clusters/local-cluster.ts";
import { run, temporaryDirectory, type Finished } from "../support/harness/processes.ts";
import { forBrokers, docsBlock } from "../support/harness/docs-blocks.ts";

/** The quick start's code blocks with Apache's Java tools; test/system/newcomer.test.ts runs the rest of the page. */

const releases = [await JavaTools.of("reference"), await JavaTools.of("newest")].filter((tools) => tools !== undefined);

describe("the quick start's clients", () => {
  let cluster: StartedCluster;
  const place = temporaryDirectory();

  beforeAll(async () => {
    cluster = await StartedCluster.start();
  });
  afterAll(async () => {
    await cluster?.close();
    place.remove();
  });

  const block = (language: string, word?: string): string =>
    forBrokers(
      docsBlock("docs/start/quick-start.md", language, word),
      cluster.brokers.map(({ bootstrap }) => bootstrap),
    );
  const shell = (text: string, cwd: string): Promise<Finished> =>
    run("sh", ["-e", "-c", text], { timeoutMs: 90_000, cwd });

  test.each(releases)(
    "Apache's scripts of $release.version, also with the brokers given in a properties file",
    { timeout: 180_000 },
    async (tools) => {
      const { version, topicCommand, consoleProducer, consoleConsumer, consumerGroupCommand, readerProperty } =
        tools.release;
      const directory = join(place.path, version);
      mkdirSync(join(directory, "bin"), { recursive: true });
      const scripts = {
        "kafka-topics": topicCommand,
        "kafka-console-producer": consoleProducer,
        "kafka-console-consumer": consoleConsumer,
        "kafka-consumer-groups": consumerGroupCommand,
      };
      // Equivalent to Apache's scripts, with this machine's class path.
      for (const [name, mainClass] of Object.entries(scripts))
        writeFileSync(
          join(directory, "bin", `${name}.sh`),
          `#!/bin/sh\nexec '${JAVA}' ${JVM.join(" ")} -cp '${tools.classPath}' ${mainClass} "$@"\n`,
          { mode: 0o755 },
        );
      const topic = `letters-${version}`;
      const lines = block("sh", "kafka-topics.sh")
        .replaceAll("letters", topic)
        .replaceAll("--group scripts", `--group scripts-${version}`);
      const { code, stdout, stderr } = await shell(lines, directory);
      expect({ code, stderr }).toMatchObject({ code: 0 });
      // Apache's producer prints prompts even without a terminal.
      expect(stdout.replaceAll(">", "")).toMatch(
        new RegExp(`^hello$[^]*\\nscripts-${version} +${topic} +\\d +1 +1 +0 `, "m"),
      );
      writeFileSync(join(directory, "client.properties"), block("properties"));
      const option = readerProperty === "--property" ? "--producer.config" : "--command-config";
      const [first = ""] = cluster.bootstrap.split(",");
      expect(
        (
          await shell(
            `echo again | bin/kafka-console-producer.sh --bootstrap-server ${first} --topic ${topic} ${option} client.properties`,
            directory,
          )
        ).code,
      ).toBe(0);
      expect(
        (
          await shell(
            `bin/kafka-console-consumer.sh --bootstrap-server ${first} --topic ${topic} --from-beginning --max-messages 2`,
            directory,
          )
        ).stdout
          .split("\n")
          .toSorted(),
      ).toEqual(["", "again", "hello"]);
    },
  );
});
