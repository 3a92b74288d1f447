import { expect, test, vi } from "vitest";
import { World } from "../../host/sim/world.ts";
import { readBrokerConfig } from "../../kafka/config/broker-config.ts";
import { testBatch } from "../../kafka/log/testing.ts";
import { setBatchOffsetAndEpoch } from "../../kafka/records/batch.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { readBrokerDisks } from "./broker-disks.ts";

test("a log's end is found from its last index entry, without loading the padded index", async () => {
  const world = new World({ seed: 1 });
  const { disk } = world.addNode("a").host;
  const batch = testBatch();
  setBatchOffsetAndEpoch(batch, 0, 41, 3);
  const index = Buffer.alloc(1024 ** 2);
  for (const [entry, position] of [100, 200, 300, 9000].entries()) index.writeUInt32BE(position, 8 * entry + 4);
  disk.makeDirectorySync("/d/t-0");
  // A scan from any earlier position would stop at the zeros.
  for (const [kind, chunks] of Object.entries({ log: [Buffer.alloc(300), batch], index: [index] }))
    disk.openSync(`/d/t-0/${"0".repeat(20)}.${kind}`, "write").writeSync(chunks, 0);
  const readFile = vi.spyOn(disk, "readFile");
  const { config } = readBrokerConfig(parseProperties("log.dirs=/d\nzookeeper.connect=a:2181", "f"), "f");
  expect((await world.settle(readBrokerDisks(disk, config))).logs).toMatchObject([{ epoch: 3, offset: 42 }]);
  expect(readFile.mock.calls.join()).not.toContain(".index");
});
