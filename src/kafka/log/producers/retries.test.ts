import { expect, test } from "vitest";
import { LogCopy } from "../log-copy.ts";
import { createLog } from "../create-log.ts";
import { LogFixture, testBatch } from "../testing.ts";

const steps = {
  async restart(fixture) {
    await fixture.settle(fixture.log.close());
    await fixture.reopen({ clean: true, recoveryPoint: fixture.log.endOffset });
  },
  async kill(fixture) {
    await fixture.settle(fixture.log.flush());
    fixture.node.kill();
    fixture.node.start();
    await fixture.reopen({ recoveryPoint: fixture.log.endOffset });
  },
  async move(fixture) {
    const { context, log, directory, logDirectory } = fixture;
    const future = createLog(context, { topic: "t", partition: 0, logDirectory, name: "future", config: log.config });
    const copy = new LogCopy(log, future, context.buffers);
    while (!copy.isLevel) await fixture.settle(copy.advance(1000));
    await fixture.world.run({ until: () => future.isRenamable && log.isRenamable, withinMs: 1000 });
    context.disk.renameSync(directory, `${logDirectory}/old`);
    future.takeOver(log, directory);
    fixture.log = future;
  },
  truncation: (fixture) => fixture.settle(fixture.log.truncateTo(7)),
};

test.each(["restart, restart", "kill, kill", "truncation", "move, kill", "restart, truncation, kill"])(
  "a producer's last five batches, in three segments, are recognized after: %s",
  async (history) => {
    const fixture = new LogFixture({ segmentBytes: 2 * testBatch().length });
    const send = (baseSequence) => fixture.append({ producerId: 7, producerEpoch: 0, baseSequence });
    for (let sequence = 0; sequence < 7; sequence++) send(sequence);
    fixture.append();
    for (const step of history.split(", ")) await steps[step](fixture);
    expect([2, 3, 4, 5, 6].map(send)).toEqual([2, 3, 4, 5, 6]);
  },
);
