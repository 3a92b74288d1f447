import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { ANONYMOUS, onTopic } from "../../network/authorizer.ts";
import { DenialLog } from "./denial-log.ts";

test("a flood is counted instead of logged, and does not hide another client's denial", async () => {
  const world = new World({ seed: 1, logLinesMax: 1000 });
  const node = world.addNode("broker");
  const log = new DenialLog(node.host.timers, node.host.log);
  const deny = (clientHost: string, topic: string) =>
    log.add({ principal: ANONYMOUS, clientHost }, "Fetch", onTopic("Read", topic));
  const lines = () => node.log.lines().filter((line) => line.includes("Denied"));
  for (let count = 0; count < 5; count++) deny("10.0.0.1", "x".repeat(30_000));
  expect(lines().map(({ length }) => length < 500)).toEqual([true]);
  for (let count = 0; count < 1000; count++) deny("10.0.0.1", `t${count}`);
  deny("10.0.0.2", "t");
  expect(lines()).toHaveLength(21);
  expect(lines().at(-1)).toContain("10.0.0.2");
  for (let count = 0; count < 1000; count++) deny(`host${count}`, "t");
  expect(lines()).toHaveLength(200);
  await world.run({ forMs: 60_001 });
  expect(lines().at(-1)).toMatch(/further operations.*1806/);
  deny("10.0.0.1", "t0");
  expect(lines()).toHaveLength(202);
});
