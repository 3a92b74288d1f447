// @tier release
import { expect, test } from "vitest";
import { TRANSACTION_STATE_TOPIC } from "../src/kafka/protocol/internal-topics.ts";
import {
  abortWithoutBroker1,
  commitNext,
  openTransaction,
  restartedProducer,
  TOPIC,
} from "./operators/lost-markers.ts";
import { play } from "./operators/play.ts";
import { loseDisks, nodesOf, recover, stopAll } from "./operators/recover.ts";

test("after a stopped cluster is recovered from a replica that was behind, a restarted producer commits only its own records", () =>
  play(3, async (site) => {
    await abortWithoutBroker1(site);
    stopAll(site);
    loseDisks(site, nodesOf(site, [3]));
    loseDisks(site, site.cluster.members);
    await recover(site);
    for (const id of [1, 2, 3]) await site.start(id);
    await commitNext(site, await restartedProducer(site));
    await site.healAndCheck();
  }));

test("a survivor that cannot know that it has missed an abort retires the producer's id", () =>
  play(3, async (site) => {
    const { producer, entry } = await openTransaction(site);
    entry.fate = "hidden";
    for (const node of nodesOf(site, [1]).toReversed()) node.kill();
    await site.failOver(TRANSACTION_STATE_TOPIC);
    await site.world.settle(producer.abort());
    stopAll(site);
    loseDisks(site, nodesOf(site, [2, 3]));
    await recover(site);
    for (const id of [1, 2, 3]) await site.start(id);
    const outcome = await commitNext(site, producer).then(
      () => "committed",
      (error) => error.code,
    );
    await site.healAndCheck();
    expect(outcome).toBe("UNKNOWN_PRODUCER_ID");
  }));

test("a recovery that loses no record leaves open transactions alone, also after one that did", () =>
  play(3, async (site) => {
    await site.createTopic("single", [[3]]);
    loseDisks(site, [site.cluster.node(3)]);
    await site.run(8000);
    await recover(site, { on: nodesOf(site, [1]), lost: [3] });
    await site.start(3);
    await site.write("single");
    const { producer, entry } = await openTransaction(site);
    stopAll(site);
    loseDisks(site, site.cluster.members);
    await recover(site);
    for (const id of [1, 2, 3]) await site.start(id);
    await site.world.settle(producer.commit());
    entry.fate = "served";
    await site.healAndCheck();
  }));

test("a transaction that is open during a failover to the last replica is left alone", () =>
  play(3, async (site) => {
    const { producer, entry } = await openTransaction(site);
    await site.stop(3, "kill");
    await site.failOver(TOPIC);
    await site.world.settle(producer.commit());
    entry.fate = "served";
    await site.healAndCheck();
  }));
