import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { docsBlock } from "../support/harness/docs-blocks.ts";
import { eventually, ServerProcess } from "../support/harness/processes.ts";
import { FAILOVER_MS_MAX } from "./clients.ts";
import type { Deployment } from "./deployment.ts";

const PAGE = "docs/operate/deploy-security.md";

/** By login: a word that only the snippet of Java, of librdkafka and of KafkaJS has. */
const SNIPPETS = {
  scram: ["ScramLoginModule", "sasl.username", "scram-sha-512"],
  certificate: ["ssl.keystore.location", "ssl.key.location", "cert: own"],
} as const;

/** kcat reports each delivery at this verbosity, and -E keeps it from ending when a broker restarts. It reads its input by the KiB. */
const KCAT = `exec kcat -P -E -vv -F "$0.properties" -b "$1" -t orders -X sticky.partitioning.linger.ms=0 \\
  < <(for ((n = 0; ; n++)); do printf '%-1100s\\n' "$0-$n" || exit; sleep 0.1; done)`;

/** Java, librdkafka and KafkaJS, which write to one listener with the manual's snippets until they fail or are stopped. */
export class ManualClients {
  /** Only Java and KafkaJS say which values were acknowledged. */
  readonly acknowledged: string[] = [];
  readonly #clients: { readonly name: string; readonly process: ServerProcess; count: number }[] = [];

  /** They get a copy of today's ca.pem, and of `files`. */
  constructor(
    site: Deployment,
    setup: {
      name: string;
      bootstrap: string;
      login: keyof typeof SNIPPETS;
      classPath: string;
      files?: readonly string[];
    },
  ) {
    const { name, bootstrap, login, classPath, files = [] } = setup;
    const cwd = join(site.path, name);
    mkdirSync(cwd);
    for (const file of ["cluster-secrets/ca.pem", ...files])
      copyFileSync(join(site.path, file), join(cwd, file.replace(/.*\//, "")));
    const [java, librdkafka, kafkajs] = SNIPPETS[login].map((word, index) =>
      docsBlock(PAGE, index < 2 ? "properties" : "js", word),
    );
    writeFileSync(join(cwd, `${name}-librdkafka.properties`), librdkafka ?? "");
    const writer = jvm(classPath, join(import.meta.dirname, "Writer.java"), ["-Xmx128m"]);
    const commands = {
      java: [JAVA, ...writer, `${name}-java`, `${java}bootstrap.servers=${bootstrap}`],
      librdkafka: ["bash", "-c", KCAT, `${name}-librdkafka`, bootstrap],
      kafkajs: [process.execPath, join(import.meta.dirname, "writer.js"), `${name}-kafkajs`, bootstrap, kafkajs ?? ""],
    };
    for (const [library, command] of Object.entries(commands)) {
      const [program, ...args] = site.network.admin("setpriv", "--pdeathsig", "KILL", ...command);
      const onLine = (line: string): void => {
        if (line.startsWith("ack ")) this.acknowledged.push(line.slice("ack ".length));
        if (/^ack |Message delivered/.test(line)) client.count++;
      };
      const client = {
        name: `${name}-${library}`,
        process: new ServerProcess(program, args, { cwd, onLine }),
        count: 0,
      };
      this.#clients.push(client);
    }
  }

  /** Waits for 10 more acknowledgements of each. Throws if one has failed. */
  async progress(): Promise<void> {
    for (const client of this.#clients) {
      const goal = client.count + 10;
      const isReached = (): boolean => {
        const { running, output } = client.process;
        if (!running || output.includes("Delivery failed"))
          throw new Error(`${client.name} has failed:\n${output.slice(-3000)}`);
        return client.count >= goal;
      };
      await eventually(`${client.name} writes more records`, isReached, FAILOVER_MS_MAX).catch((cause: unknown) => {
        throw new Error(client.process.output.slice(-2000), { cause });
      });
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.process.stop("SIGKILL")));
  }
}
