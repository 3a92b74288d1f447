import { describe, expect, test } from "vitest";
import { docsBlock } from "../support/harness/docs-blocks.ts";
import { Client, NETWORK } from "./clients.ts";
import { Engine, IMAGE } from "./engine.ts";
import { engineWithImage } from "./fixture.ts";

describe.runIf(await Engine.isAvailable("a standby in containers"))("a standby in containers", () => {
  const engine = engineWithImage();
  const runManual = (word: string) => {
    const command = docsBlock("docs/operate/standby.md", "sh", word);
    return engine.succeed(["sh", "-c", command.replace("docker run", `$& --network ${NETWORK}`)]);
  };

  test("follows and takes over with the manual's commands", async () => {
    await engine.docker("network", "create", NETWORK);
    for (const name of ["a1", "b1"]) {
      const variables = [
        `KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://${name}:9092`,
        "ZOOKEEPER_CLIENT_PORT_ADDRESS=0.0.0.0",
      ];
      await engine.docker(
        "run",
        "-d",
        "--network",
        NETWORK,
        "--name",
        name,
        ...variables.flatMap((one) => ["-e", one]),
        IMAGE,
      );
      await engine.whenHealthy(name);
    }
    const [source, standby] = ["a1:9092", "b1:9092"].map((address) => Client.inContainer(engine, address));
    await source.produce("orders", "1 followed");
    const follower = (await runManual("docker run -d")).trim();
    await expect
      .poll(() => engine.docker("exec", "b1", "odradek", "topics", "list"), { timeout: 60_000 })
      .toContain("orders");
    await engine.docker("restart", follower);

    await source.produce("orders", "2 last");
    expect(await runManual("docker run --rm")).toContain("Nothing was lost");
    await engine.whenSucceeded(follower);
    await standby.produce("orders", "3 new");
    expect(await standby.consume("orders")).toEqual(["1 followed", "2 last", "3 new"]);
  });
});
