import { readFileSync } from "node:fs";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { freePlace, up } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath("2.7.1");

test.runIf(classPath !== undefined)(
  "third-party clients and servers use the files of up --secure unchanged",
  async () => {
    const place = await freePlace();
    const { process: cluster, ready } = await up({
      ...place,
      flags: [...place.flags, "--secure", "--nodes", "1", "--no-console"],
    });
    const servers = [cluster];
    onTestFinished(async () => {
      for (const server of servers) await server.stop(server === cluster ? "SIGTERM" : "SIGKILL");
      place.remove();
    });
    const files = ready.clientFiles!;
    const java = (main: string, args: string[]) => [...jvm(classPath!, main), ...args];
    const kcat = (line: string, input = "") => run("kcat", ["-F", files.librdkafka, ...line.split(" ")], { input });
    const kafka = new Kafka({ ...JSON.parse(readFileSync(files.kafkajs, "utf8")), logLevel: logLevel.NOTHING });

    const admin = kafka.admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: "orders" }] });
    await admin.disconnect();
    const producer = kafka.producer({ createPartitioner: () => () => 0 });
    await producer.connect();
    await producer.send({ topic: "orders", messages: [{ value: "kafkajs" }] });
    await producer.disconnect();
    expect(await kcat("-P -t orders", "kcat\n")).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining("WARN"),
    });
    const produce = [
      "--bootstrap-server",
      ready.kafka[0]!,
      "--producer.config",
      files.java,
      "--topic",
      "orders",
      "--sync",
    ];
    expect(await run(JAVA, java("kafka.tools.ConsoleProducer", produce), { input: "java\n" })).toMatchObject({
      code: 0,
    });

    const consume = `--bootstrap-server ${ready.kafka[0]} --topic orders --from-beginning --max-messages 3 --consumer.config`;
    for (const consumed of await Promise.all([
      run(JAVA, java("kafka.tools.ConsoleConsumer", [...consume.split(" "), files.javaApplication])),
      kcat("-G readers -o beginning -c 3 orders"),
    ])) {
      expect(consumed.stdout).toBe("kafkajs\nkcat\njava\n");
      expect(consumed.stderr).not.toMatch(/CONFWARN|\.ms' was supplied/);
    }
    for (const file of [files.javaApplication, files.librdkafka]) {
      const args = ["--bootstrap-server", ready.kafka[0]!, "--list", "--command-config", file];
      expect(await run(`${packageRoot}/bin/kafka-topics.sh`, args)).toMatchObject({ code: 0, stderr: "" });
    }

    await cluster.stop("SIGTERM");
    const config = `${place.directory}/node-1/config`;
    const broker = new ServerProcess(JAVA, java("kafka.Kafka", [`${config}/server.properties`]));
    servers.push(
      broker,
      new ServerProcess(
        JAVA,
        java("org.apache.zookeeper.server.quorum.QuorumPeerMain", [`${config}/zookeeper.properties`]),
      ),
    );
    await eventually(
      "Apache's servers serve the records",
      async () => {
        for (const server of servers.slice(1)) if (!server.running) throw new Error(server.output);
        return (await kcat("-C -t orders -e -q")).stdout === "kafkajs\nkcat\njava\n";
      },
      60_000,
    );
  },
);
