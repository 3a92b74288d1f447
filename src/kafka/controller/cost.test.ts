// @tier release
import { expect, test } from "vitest";
import { counting } from "../../../test/support/requests/work-counter.ts";
import { World } from "../../host/sim/world.ts";
import { NO_FAULTS } from "../znodes/demotion-policy.ts";
import { withoutState } from "../znodes/operations.ts";
import { paths } from "../znodes/paths.ts";
import { remove } from "../znodes/requests.ts";
import { ControllerConditions } from "./conditions.ts";
import { planTopics } from "./create-topics.ts";
import { topicNamesOf } from "./topic-names.ts";
import { ClusterModel, type ModelBroker } from "./testing/cluster-model.ts";

/** Counts what each action costs the controller at two sizes, ten times apart. */

interface Size {
  readonly topics: number;
  readonly partitions: number;
  readonly brokers: number;
}

const range = (length: number) => Array.from({ length }, (_, index) => index);

/** Broker 1 is the controller, and holds no replica. Only its work counts, not that of ZooKeeper or the other brokers. */
class CountedCluster extends ClusterModel {
  readonly counter = { work: 0 };
  readonly conditions = new ControllerConditions(new World({ seed: 1 }).addNode("one").host, () => {});
  readonly size: Size;
  cost = { work: 0, longestStep: 0, transactions: 0 };

  constructor(size: Size) {
    super();
    this.size = size;
    for (const id of range(size.brokers + 1)) this.start(id + 1);
    this.settle();
    this.createAll("t");
    this.createTopic("one", [2, 3, 4]);
    this.settle();
  }

  createAll(prefix: string) {
    const { topics, partitions, brokers } = this.size;
    for (const topic of range(topics)) {
      const replicasOf = (index: number) => range(3).map((at) => 2 + ((topic + index + at) % brokers));
      this.createTopic(`${prefix}.${topic}`, ...range(partitions).map(replicasOf));
    }
  }

  deleteAll() {
    for (const topic of range(this.size.topics)) this.deleteTopic(`t.${topic}`);
  }

  get all() {
    return range(this.size.topics).flatMap((topic) =>
      range(this.size.partitions).map((partition) => ({ topic: `t.${topic}`, partition })),
    );
  }

  /** Asks for a fourth replica, on the controller's broker. */
  addReplica(partitions: readonly { topic: string; partition: number }[]) {
    const { context } = this.controller.state;
    this.reassign(
      partitions.map((at) => ({
        ...at,
        replicas: [...context.partition(at.topic, at.partition).assignment.replicas, 1],
      })),
    );
  }

  charge(task: () => void) {
    const before = this.counter.work;
    task();
    this.cost.work += this.counter.work - before;
    this.cost.longestStep = Math.max(this.cost.longestStep, this.counter.work - before);
  }

  override replies(broker: ModelBroker) {
    const before = this.counter.work;
    this.cost.transactions += broker.waiting.filter(({ op }) => op === "multi").length;
    const replies = super.replies(broker);
    this.counter.work = before;
    return replies;
  }

  override advance(broker: ModelBroker) {
    if (broker.id !== 1) return super.advance(broker);
    this.charge(() => {
      super.advance(broker);
      if (broker.step === undefined && broker.events.length === 0) this.conditions.update(broker.state.context);
    });
  }

  async costOf(action: (cluster: CountedCluster) => unknown, scans = true) {
    this.cost = { work: 0, longestStep: 0, transactions: 0 };
    const run = async () => {
      await action(this);
      this.settle();
    };
    await counting(this.counter, run, { scans });
    return this.cost;
  }
}

type Action = (cluster: CountedCluster) => unknown;
const ONE = { topic: "one", partition: 0 };
const nothing = () => {};
const inOrder =
  (...actions: Action[]): Action =>
  (cluster) => {
    for (const action of actions) {
      action(cluster);
      cluster.settle();
    }
  };
const shrinkOne: Action = (cluster) => cluster.propose(2, "one", 0, [2, 3]);
const loseBroker: Action = (cluster) => cluster.stop(4);

const demoteBroker: Action = (cluster) => {
  cluster.controller.state.context.faults = { ...NO_FAULTS, demoted: [4] };
  cluster.createTopic("after-demotion", [2, 3]);
};

const SMALL: Size = { topics: 25, partitions: 1, brokers: 3 };

/** The last column is the work allowed for each further topic: ZooKeeper lists all names after a change to one. */
test.each<[string, Action, Action, number]>([
  ["create a topic", nothing, (c) => c.createTopic("new", [2, 3, 4]), 2],
  ["add a partition", nothing, (c) => c.growTopic("one", [2, 3, 4]), 0],
  ["delete a topic", nothing, (c) => c.deleteTopic("one"), 2],
  ["delete a topic while all others wait", inOrder(loseBroker, (c) => c.deleteAll()), (c) => c.deleteTopic("one"), 9],
  ["alter an ISR", nothing, shrinkOne, 0],
  ["alter an ISR while a broker is demoted", demoteBroker, shrinkOne, 0],
  ["hear of an ISR", nothing, (c) => c.expandIsr("one", 0, [2, 3]), 0],
  ["alter an ISR while all other partitions move", (c) => c.addReplica(c.all), shrinkOne, 0],
  ["start a move", nothing, (c) => c.addReplica([ONE]), 0],
  ["complete a move", (c) => c.addReplica([...c.all, ONE]), (c) => c.propose(2, "one", 0, [2, 3, 4, 1]), 0],
  [
    "elect a leader",
    (c) => c.reassign([{ ...ONE, replicas: [3, 2, 4] }]),
    (c) => c.electLeaders([ONE], "preferred"),
    0,
  ],
])("%s: the rest of the cluster adds no work", async (_, prepare, action, perTopic) => {
  const workAt = async (size: Size) => {
    const cluster = new CountedCluster(size);
    inOrder(prepare)(cluster);
    return (await cluster.costOf(action)).work;
  };
  const small = await workAt(SMALL);
  expect(small).toBeGreaterThan(20);
  expect(await workAt({ ...SMALL, topics: 250 })).toBeLessThanOrEqual(small + 225 * perTopic);
  expect(await workAt({ ...SMALL, partitions: 10 })).toBeLessThanOrEqual(small);
});

const NEW_NAMES = ["t.1", "t_1", "new.topic_v1", "prod.eu_west_1.order_service.order_created.v1.t"];

test.each(NEW_NAMES)("a request to create %s does not visit the other topics", async (name) => {
  const workAt = async (count: number) => {
    const rules = {
      topics: topicNamesOf(range(count).map((topic) => `t.${topic}`)),
      brokers: [{ id: 1, rack: null }],
      numPartitions: 1,
      replicationFactor: 1,
      validateOnly: false,
      random: { below: () => 0 },
      mayCreate: () => true,
      problemOf: () => undefined,
    };
    const topic = { name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
    const counter = { work: 0 };
    await counting(counter, () => Promise.resolve(planTopics([topic], rules)), { scans: true });
    return counter.work;
  };
  expect(await workAt(1000)).toBe(await workAt(100));
});

test("topics that grow together share their transactions", async () => {
  const cluster = new CountedCluster(SMALL);
  const growAll = () => range(SMALL.topics).map((topic) => cluster.growTopic(`t.${topic}`, [2, 3, 4]));
  expect((await cluster.costOf(growAll)).transactions).toBe(1);
  for (const topic of range(SMALL.topics)) expect(cluster.partitionState(`t.${topic}`, 1)?.leader).toBe(2);
});

test("a broker's check of all partitions after a failover reads them in batches", () => {
  const cluster = new CountedCluster(SMALL);
  const missing = range(3000).map((partition) => ({ topic: "gone", partition }));
  const step = withoutState([...missing, ONE]);
  let result = step.next();
  for (; result.done !== true; result = step.next(result.value.map((request) => cluster.zk.apply(request))))
    expect(result.value.length).toBeLessThan(missing.length / 2);
  expect(result.value).toEqual(missing);
});

/** In this order, on one cluster. */
const WIDE_ACTIONS: Record<string, Action> = {
  "fail over": (c) => c.zk.apply(remove(paths.controller)),
  "lose a broker": loseBroker,
  "start a broker": (c) => c.start(4),
  "shut a broker down": (c) => c.controlledShutdown(3),
  "move all partitions": (c) => c.addReplica(c.all),
  "restart a broker": (c) => [c.stop(3), c.start(3)],
  "delete all topics": (c) => c.deleteAll(),
  "create all topics": (c) => c.createAll("u"),
};

async function wideCosts(size: Size, scans: boolean) {
  const cluster = new CountedCluster(size);
  const costs: Record<string, CountedCluster["cost"]> = {};
  for (const [name, action] of Object.entries(WIDE_ACTIONS)) costs[name] = await cluster.costOf(action, scans);
  expect(cluster.controller.logged.filter((line) => line.startsWith("error"))).toEqual([]);
  return costs;
}

test("an action on all partitions costs the same for each, however many topics and brokers there are", async () => {
  const base = await wideCosts({ topics: 30, partitions: 10, brokers: 3 }, true);
  const topics = await wideCosts({ topics: 300, partitions: 1, brokers: 3 }, true);
  const brokers = await wideCosts({ topics: 30, partitions: 10, brokers: 30 }, true);
  for (const name of Object.keys(WIDE_ACTIONS)) {
    expect.soft(topics[name].work, name).toBeLessThan(1.5 * base[name].work);
    expect.soft(brokers[name].work, name).toBeLessThan(1.5 * base[name].work);
  }
});

test("an action on all partitions runs in short steps, and writes many znodes in each transaction", async () => {
  const size = { topics: 50, partitions: 30, brokers: 3 };
  const costs = await wideCosts(size, false);
  for (const [name, { work, longestStep, transactions }] of Object.entries(costs)) {
    expect.soft(longestStep, name).toBeLessThan(work / 6);
    expect.soft(transactions, name).toBeLessThan((size.topics * size.partitions) / 10);
  }
});
