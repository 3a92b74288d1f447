import { expect, test } from "vitest";
import { segmentFileName } from "../../log/files/names.ts";
import { listEntries } from "../../log/set-aside/entry.ts";
import { LogFixture } from "../../log/testing.ts";
import { Peer } from "./peer.ts";
import type { Work } from "./plan.ts";
import { RepairSteps } from "./steps.ts";

const FILL: Work = { kind: "fill", peers: [], silent: [], mayLose: false, leads: true };
const COPY: Work = { kind: "copy", leader: { broker: 2, leaderEpoch: 1, epoch: 0, offset: 12 } };

test.each([
  { work: FILL, highWatermark: 12, reason: "truncated" },
  { work: FILL, highWatermark: 4, reason: "uncommitted" },
  { work: COPY, highWatermark: 12, reason: "damaged" },
])("a $work.kind sets the records after a torn segment aside as $reason", async ({ work, highWatermark, reason }) => {
  const fixture = new LogFixture({ segmentBytes: 600 });
  for (let index = 0; index < 6; index++) fixture.append({ count: 2, bytes: 40 });
  await fixture.settle(fixture.log.close());
  const first = segmentFileName(0, "log");
  fixture.write(first, Buffer.from(fixture.content(first).subarray(0, -10)));
  await fixture.reopen({ highWatermark });
  await fixture.salvage();

  const { log, context } = fixture;
  const peer = (broker: number): Peer => new Peer(broker, () => undefined, log);
  const losses = [];
  const steps = new RepairSteps(
    {
      disk: context.disk,
      logger: context.log,
      peer,
      pace: () => Promise.resolve(),
      onLoss: () => undefined,
      recordLoss: (givenUp) => Promise.resolve(losses.push(givenUp) > 0),
      isCompacted: () => false,
    },
    log,
  );
  await fixture.settle(steps.run(log, log.damage, work));
  expect([log.endOffset, log.damage]).toEqual([4, undefined]);
  expect(losses).toEqual(reason === "truncated" ? [{ isEndLost: true, holes: [] }] : []);
  const entries = await fixture.settle(listEntries(context.disk, fixture.logDirectory));
  expect(entries).toMatchObject([{ reason, startOffset: 4, endOffset: 12 }]);
});
