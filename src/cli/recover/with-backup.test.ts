// @tier gate
import { expect, test } from "vitest";
import { recoverCommand } from "../../../test/support/commands/recover-command.ts";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";

const FOLDER = "/backups/cluster-x";
const REFILL = `odradek restore ${FOLDER} --topic t`;

/** Broker 2 has lost the only replica of t, whose records a scheduled backup has. */
async function afterLoss() {
  const { source, world, brokers, operator } = await backupClusters({ source: 2, target: 0 });
  await source.succeed("topics create __consumer_offsets --replica-assignment 1");
  await source.succeed("topics create t --replica-assignment 2");
  await source.write("t", "a b c");
  await source.succeed(`backup ${FOLDER}`);
  await brokers.stop(2);
  brokers.replace(2);
  await brokers.start(2);
  await world.run({ forMs: 2000 });
  const recover = (options = {}) =>
    world.settle(recoverCommand({ clientNode: operator }, { backup: "/backups", ...options }));
  return { source, recover };
}

test("the refill is named before anything changes, and again by a run that has nothing left to do", async () => {
  const { source, recover } = await afterLoss();
  const unconfirmed = await recover({ yes: false });
  expect(unconfirmed.code).not.toBe(0);
  expect(unconfirmed.stdout).toMatch(new RegExp(`Afterwards:.*"${REFILL}"`, "s"));
  expect((await recover()).stdout).toMatch(/Done\. Now take the steps .* "Afterwards"\.\n$/);
  const { stdout } = await recover();
  expect(stdout).toMatch(/^Nothing to recover/);
  expect(stdout).toContain(`"odradek restore ${FOLDER} --topic TOPIC" for each such topic`);
  await source.succeed(REFILL.replace("odradek ", ""));
  expect(await source.values("t")).toBe("a b c");
});
