import { beforeAll, describe, expect, test } from "vitest";
import { PYTHON } from "../support/client-matrix/drivers/python.ts";
import { eventually } from "../support/harness/processes.ts";
import { Client } from "./clients.ts";
import { Engine, IMAGE } from "./engine.ts";
import { engineWithImage } from "./fixture.ts";
import { goModule, INSTALL_MS_MAX, javaModule, nodeModule, pythonModule } from "./testcontainers/modules.ts";

/** The modules read the tag as a version of Confluent's image. */
const [VERSION_7, VERSION_8] = [`${IMAGE}:7.6.0`, `${IMAGE}:8.0.0`];
/** Ryuk and the checks are images that would have to be pulled. The rest says that the engine is local, also in a CI job's container. */
const ENV = {
  TESTCONTAINERS_RYUK_DISABLED: "true",
  TESTCONTAINERS_CHECKS_DISABLE: "true",
  TESTCONTAINERS_HOST_OVERRIDE: "localhost",
  TESTCONTAINERS_CONNECTION_MODE: "docker_host",
};

const MODULES = [
  {
    language: "Java",
    install: javaModule,
    ways: {
      KafkaContainer: [VERSION_7, "apache"],
      ConfluentKafkaContainer: [VERSION_7, "confluent"],
      "the deprecated KafkaContainer": [VERSION_7, "deprecated"],
    },
  },
  {
    language: "Node.js",
    install: nodeModule,
    ways: { "ZooKeeper mode": [VERSION_7], "KRaft mode": [VERSION_8] },
    // With any image, it returns before the broker listens.
    returnsEarly: true,
  },
  {
    language: "Python",
    install: pythonModule,
    ways: { "ZooKeeper mode": [VERSION_7, "zookeeper"], "KRaft mode": [VERSION_7, "kraft"] },
  },
  { language: "Go", install: goModule, ways: { "KRaft mode": [VERSION_7] } },
];

const isAvailable = await Engine.isAvailable("Testcontainers", ["java", "mvn", PYTHON, "go"]);

describe.runIf(isAvailable)("the Kafka module of Testcontainers", () => {
  const engine = engineWithImage();
  beforeAll(async () => {
    for (const tag of [VERSION_7, VERSION_8]) await engine.docker("tag", IMAGE, tag);
  });

  describe.for(MODULES)("for $language", ({ install, ways, returnsEarly }) => {
    let program: string[];
    beforeAll(async () => {
      program = await install();
    }, INSTALL_MS_MAX);

    test.for(Object.entries(ways))("starts the image and serves a group: %s", async ([, args]) => {
      const client = Client.onHost(engine, await engine.succeed([...program, ...args], { env: ENV }));
      if (returnsEarly === true) await eventually("the broker listens", () => client.isServed());
      await client.produce("orders", "one");
      expect(await client.consume("orders")).toEqual(["one"]);
    });
  });
});
