import { expect, test } from "vitest";
import { LogFixture } from "../testing.ts";
import { LoadPacer } from "./load-pacer.ts";

/** A log of two segments, and a function that makes a load of this duration and returns the files read ahead of it. */
async function scene(): Promise<{ fixture: LogFixture; load: (ms: number) => Promise<string[]> }> {
  const fixture = new LogFixture({ segmentBytes: 100 });
  fixture.append();
  fixture.append();
  await fixture.settle(fixture.log.close());
  const { host, disk } = fixture.node;
  const pacer = new LoadPacer(host);
  const load = (ms: number): Promise<string[]> => {
    const read: string[] = [];
    disk.inject = ({ operation, path }) => {
      if (operation === "read") read.push(path.replace(/^.*\/0*/, ""));
      return path.endsWith(".snapshot") ? "EIO" : undefined;
    };
    return fixture.settle(
      pacer.run(fixture.directory, async () => {
        if (ms > 0) await new Promise<void>((resolve) => host.timers.after(ms, resolve));
        return read.toSorted();
      }),
    );
  };
  return { fixture, load };
}

test("reads nothing ahead while some loads are fast", async () => {
  const { load } = await scene();
  for (let count = 1; count <= 30; count++) expect(await load(count % 8 === 0 ? 0 : 5)).toEqual([]);
});

test("reads the newest files ahead after a run of slow loads, despite I/O errors, and then tries without", async () => {
  const { fixture, load } = await scene();
  for (let count = 0; count < 8; count++) await load(5);
  for (let count = 0; count < 500; count++)
    expect(await load(0)).toEqual(["1.log", "1.timeindex", "leader-epoch-checkpoint"]);
  expect(await load(0)).toEqual([]);
  expect(fixture.node.resources.files).toEqual([]);
});
