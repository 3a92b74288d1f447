// @tier gate
import { expect, test } from "vitest";
import { damagedCluster } from "../../../test/support/simulated/damaged-cluster.ts";

/** The only replica of a log with commits and aborts in several segments. No scrubber helps. */
async function filled() {
  const c = await damagedCluster(1, { "index.interval.bytes": "1" }, ["odradek.scrubber.enable=false"]);
  const producer = await c.producer();
  for (let n = 0; n < 8; n++) {
    await producer.commit(`k${n}=committed`);
    await producer.abort(`k${n}=aborted`);
  }
  await c.settle();
  const { disk } = c.brokers.node(1);
  const zero = (path) => disk.files.file(path).content.write(Buffer.alloc(disk.peek(path).length), 0);
  return { ...c, zero, committed: await c.cluster.read("t") };
}

test.each([".index", ".timeindex", ".txnindex", ".snapshot", "odradek-state", "odradek-segments"])(
  "readers and the cleaner get the committed records after each %s in turn is zeroed",
  async (suffix) => {
    const c = await filled();
    const names = c.names(1).filter((name) => name.endsWith(suffix));
    expect(names).not.toEqual([]);
    for (const name of names) {
      await c.whileStopped([1], () => c.zero(`/kafka/t-0/${name}`));
      await c.settle();
      expect([name, await c.cluster.read("t")]).toEqual([name, c.committed]);
    }
    await c.setConfig("cleanup.policy", "compact");
    await c.cluster.until(() => !c.stored(1).includes("k0=aborted"));
    expect(await c.cluster.read("t")).toEqual(c.committed);
  },
);

test.each(["recovery-point-offset-checkpoint", "log-start-offset-checkpoint", "cleaner-offset-checkpoint"])(
  "a start warns of a zeroed %s, and loses no record",
  async (name) => {
    const c = await filled();
    await c.setConfig("cleanup.policy", "compact");
    await c.settle();
    await c.whileStopped([1], () => c.zero(`/kafka/${name}`));
    expect(c.said("Failed to parse checkpoint file").join()).toContain(name);
    await c.settle();
    expect(await c.cluster.read("t")).toEqual(c.committed);
  },
);

test.each(["/kafka/t-0/leader-epoch-checkpoint", "/kafka/replication-offset-checkpoint"])(
  "a start refuses a zeroed %s, and changes no record",
  async (path) => {
    const c = await filled();
    const stored = c.stored(1);
    await expect(c.whileStopped([1], () => c.zero(path))).rejects.toThrow(`${path}: it contains zero bytes`);
    expect(c.stored(1).equals(stored)).toBe(true);
  },
);
