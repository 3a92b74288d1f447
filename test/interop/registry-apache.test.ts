import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { eventually, ServerProcess } from "../support/harness/processes.ts";
import { registryApi } from "../support/registry/http.ts";
import { avroRecord } from "../support/registry/schemas.ts";

const classPath = await apacheKafkaClassPath("2.7.1");

test.runIf(classPath)(
  "two registries that race on Apache's broker give each id once",
  { timeout: 180_000 },
  async () => {
    const cluster = await KafkaCluster.plan(["apache"], classPath ?? "", { settings: {} });
    onTestFinished(() => cluster.close());
    await cluster.broker(1).start();
    const apis = await Promise.all(
      [1, 2].map(async () => {
        const server = new ServerProcess(ODRADEK, [
          "registry",
          "--bootstrap",
          cluster.broker(1).bootstrap,
          "--port",
          "0",
        ]);
        onTestFinished(async () => void (await server.stop()));
        return registryApi(await eventually("the registry's URL", () => /http:\S+(?=\n)/.exec(server.output)?.[0]));
      }),
    );
    const schemas = Array.from({ length: 60 }, (_, at) => avroRecord("R", [`f${at}`]));
    const replies = await Promise.all(
      schemas.map(async (schema, at) => apis[at % 2]?.("POST /subjects/a/versions", { schema })),
    );
    const ids = replies.map((reply): number => reply?.body.id);
    expect(ids.toSorted((a, b) => a - b)).toEqual(schemas.map((_, at) => at + 1));
    for (const api of apis)
      for (const [at, id] of ids.entries())
        expect((await api(`GET /schemas/ids/${id}`)).body).toMatchObject({ schema: schemas[at] });
  },
);
