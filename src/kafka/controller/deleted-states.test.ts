import { expect, test } from "vitest";
import { Prng } from "../../lib/prng.ts";
import { paths } from "../znodes/paths.ts";
import { create, remove, setData } from "../znodes/requests.ts";
import { DELETED_STATE_EPOCH_STEP } from "./deleted-states.ts";
import { ClusterModel } from "./testing/cluster-model.ts";

/** Broker 4 is the controller. */
function withTopic(...assignments: number[][]): ClusterModel {
  const cluster = new ClusterModel();
  for (const id of [4, 1, 2, 3]) cluster.start(id);
  cluster.settle();
  cluster.createTopic("t", ...assignments);
  cluster.settle();
  return cluster;
}

function removeTree(cluster: ClusterModel, path: string): void {
  for (const child of cluster.zk.children(path)) removeTree(cluster, `${path}/${child}`);
  cluster.zk.apply(remove(path));
}

function failOver(cluster: ClusterModel, prng?: Prng): void {
  cluster.zk.apply(remove(paths.controller));
  cluster.settle(prng);
}

const epochOf = (cluster: ClusterModel, index = 0): number => cluster.partitionState("t", index)?.leaderEpoch ?? -1;

test("each deletion, at any level, is followed by a pending loss and an epoch that is a step higher", () => {
  const roots = [paths.partitionState("t", 0), paths.partition("t", 0), paths.partitions("t")];
  for (let seed = 1; seed <= 5; seed++) {
    const [cluster, prng] = [withTopic([1, 2, 3]), new Prng(seed)];
    for (let round = 0; round < 6; round++) {
      const before = epochOf(cluster);
      removeTree(cluster, prng.pick(roots));
      failOver(cluster, prng);
      const leaderEpoch = epochOf(cluster);
      expect(leaderEpoch).toBeGreaterThanOrEqual(before + DELETED_STATE_EPOCH_STEP);
      expect(cluster.partitionState("t", 0)).toMatchObject({ leader: 1, isr: [1] });
      expect(cluster.broker(3).hosted.get("t-0")).toEqual({ leader: 1, leaderEpoch });
      expect(cluster.zk.json(paths.partitionLoss("t", 0))).toMatchObject({
        pending: { cause: "deleted-state", after_epoch: leaderEpoch - 1 },
      });
      expect(cluster.zk.children(paths.topic("t"))).toEqual(["partitions"]);
    }
  }
});

test("partitions whose replicas return later share the step, and the next controller still sees their deletion", () => {
  const cluster = withTopic([1, 5], [5, 6], [6, 7]);
  removeTree(cluster, paths.partitions("t"));
  failOver(cluster);
  cluster.start(5);
  cluster.settle();
  expect([epochOf(cluster, 1), epochOf(cluster, 2)]).toEqual([epochOf(cluster, 0), -1]);
  failOver(cluster);
  cluster.start(7);
  cluster.settle();
  expect(epochOf(cluster, 2)).toBeGreaterThan(DELETED_STATE_EPOCH_STEP);
});

test("a new partition that gets its first state from a later controller starts in epoch 0, without a loss", () => {
  const cluster = withTopic([1, 2], [5, 6]);
  cluster.createTopic("u", [5, 6]);
  cluster.settle();
  failOver(cluster);
  cluster.start(5);
  cluster.settle();
  expect([epochOf(cluster, 1), cluster.partitionState("u", 0)?.leaderEpoch]).toEqual([0, 0]);
  expect([cluster.zk.has(paths.partitionLoss("t", 1)), cluster.zk.has(paths.partitionLoss("u", 0))]).toEqual([
    false,
    false,
  ]);
});

test("a state that cannot be read does not count as deleted", () => {
  const cluster = withTopic([1, 2], [1, 2]);
  removeTree(cluster, paths.partition("t", 0));
  cluster.zk.apply(setData(paths.partitionState("t", 1), Buffer.from("{")));
  failOver(cluster);
  expect([0, 1].map((index) => cluster.zk.has(paths.partitionLoss("t", index)))).toEqual([true, false]);
});

test("a partition stays offline once the steps are used up, and the controller says what to do", () => {
  const cluster = withTopic([1, 2]);
  for (let step = 0; step < 107; step++)
    for (const write of [create(paths.epochCounter("t"), null), remove(paths.epochCounter("t"))])
      cluster.zk.apply(write);
  removeTree(cluster, paths.partitionState("t", 0));
  failOver(cluster);
  expect([epochOf(cluster), cluster.zk.has(paths.partitionLoss("t", 0))]).toEqual([-1, false]);
  expect(cluster.controller.logged.join("\n")).toContain("deleted too often");
});
