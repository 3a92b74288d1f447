import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { NEWEST_KAFKA, startNewestKafka } from "../support/apache/newest-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { odradek } from "../support/clusters/local-cluster.ts";
import { checkExports } from "../support/commands/exported-clusters.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";

const reference = (await apacheKafkaClassPath("2.7.1")) ?? "";
const newest = (await apacheKafkaClassPath(NEWEST_KAFKA)) ?? "";
const SETTINGS = { "super.users": "User:ANONYMOUS", "default.replication.factor": 1 };
const TEST_MS_MAX = 400_000;

function scratch(): string {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  return directory.path;
}

async function checkApply(bootstrap: string): Promise<void> {
  const [name = "", port] = bootstrap.split(":");
  const [host, file] = [realHost({ logLevel: "silent" }), join(scratch(), "kafka.yaml")];
  await checkExports({ host, address: { host: name, port: Number(port) }, file, isOurs: false }, 15);

  writeFileSync(file, "topics:\n  orders:\n    protected: true\n");
  const applied = await odradek(["apply", file, "--yes", "--bootstrap", bootstrap]);
  expect(applied).toMatchObject({ code: 0, stderr: expect.stringMatching(/do not enforce protection.*orders/) });
  await expect
    .poll(async () => (await odradek(["apply", file, "--dry-run", "--bootstrap", bootstrap])).code, { timeout: 30_000 })
    .toBe(0);
}

test.runIf(reference !== "")(
  "export and apply work on Apache Kafka 2.7.1",
  async () => {
    const settings = { ...SETTINGS, "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer" };
    const cluster = await KafkaCluster.plan(["apache"], reference, { settings });
    onTestFinished(() => cluster.close());
    await cluster.broker(1).start();
    const { bootstrap } = cluster.broker(1);
    await checkApply(bootstrap);

    const file = join(scratch(), "kafka.yaml");
    writeFileSync(file, "topics: { t: {} }\nquotas: [{ defaultIp: true, connection_creation_rate: 5 }]\n");
    expect(await odradek(["apply", file, "--yes", "--bootstrap", bootstrap])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/:2: cannot change the quotas.*nothing was changed/s),
    });
  },
  TEST_MS_MAX,
);

test.runIf(newest !== "")(
  "export and apply work on the newest Apache Kafka",
  async () => {
    const settings = {
      ...SETTINGS,
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    };
    const { bootstrap, server } = await startNewestKafka(newest, scratch(), settings);
    onTestFinished(async () => void (await server.stop("SIGKILL")));
    await checkApply(bootstrap);
  },
  TEST_MS_MAX,
);
