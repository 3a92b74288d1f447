import { beforeAll, expect, test } from "vitest";
import { LIST_MAX } from "../../../src/codec/reader.ts";
import { CHANGES_COMPONENT } from "../../../src/host/log.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { SimulatedBrokers } from "../simulated/simulated-brokers.ts";
import { counting } from "./work-counter.ts";
import { Target, TARGET_SETTINGS, type Sender } from "./worst-request-target.ts";
import { itemsMaxOf, listsOf, WORST_ROWS, worstRequest, type Shape, type WorstRow } from "./worst-requests.ts";

export interface BoundsOptions {
  /** Requests are cut down to this many items. */
  readonly itemsMax: number;
  readonly shapes: readonly Shape[];
}

/** The most work of the broker between two turns of its event loop. */
export const TURN_WORK_MAX = 120_000;
const WORK_PER_ITEM_MAX = 1000;
const WORK_BEFORE_LOGIN_MAX = 1000;
/** An item's result, without the names that it repeats. The configs of a created topic are the largest. */
const RESULT_BYTES_MAX = 1700;
/** More than the descriptions of everything in this cluster. */
const EXISTING_BYTES_MAX = 20_000;
const LOG_LINES_MAX = 30;

/** Sends every row's worst cases to a simulated broker, and checks the work and the bytes that each one costs. */
export function testRequestBounds({ itemsMax, shapes }: BoundsOptions): void {
  let brokers: SimulatedBrokers;
  let target: Target;
  let topicId: string;
  let lines: string[] = [];
  const counter = { work: 0, turnStart: 0, longestTurn: 0 };

  beforeAll(async () => {
    const settings = Object.entries(TARGET_SETTINGS).map(([key, value]) => `${key}=${value}`);
    brokers = new SimulatedBrokers(1, {
      settings: [...settings, "listeners=SASL_PLAINTEXT://kafka1:9092"],
      logLinesMax: 100_000,
    });
    await brokers.start(1);
    const { log } = brokers.node(1);
    const add = log.add.bind(log);
    log.add = (line) => {
      // Each change that a request makes has its own line.
      if (!line.component.endsWith(CHANGES_COMPONENT)) lines.push(String(line.fields?.["reason"]));
      add(line);
    };
    target = new Target(brokers.clientNode.host, { host: "kafka1", port: 9092 });
    topicId = await brokers.world.settle(target.prepare(3));
    const endTurn = (): void => {
      counter.longestTurn = Math.max(counter.longestTurn, counter.work - counter.turnStart);
      counter.turnStart = counter.work;
    };
    for (const node of [brokers.node(1), brokers.zookeeperNode, brokers.clientNode]) node.afterEvent.push(endTurn);
  });

  async function costOf(row: WorstRow, path: readonly string[], shape: Shape, sender: Sender) {
    const limit = itemsMaxOf(row, sender === "allowed");
    const slowMax = row.itemsMax === undefined ? Infinity : Math.min(row.itemsMax, itemsMax / 8);
    const cuts: Partial<Record<Shape, number>> = {
      most: Math.min(itemsMax, slowMax),
      repeated: Math.min(itemsMax / 8, slowMax),
      longest: Math.max(itemsMax, 10_000),
      "too many": LIST_MAX,
    };
    const items = Math.min(limit, cuts[shape] ?? Infinity);
    const request = worstRequest(row, path, { shape, itemsMax: items, topicId });
    if (request === undefined) return undefined;
    lines = [];
    const reset = (): void => void Object.assign(counter, { work: 0, turnStart: 0, longestTurn: 0 });
    const response = await counting(counter, () =>
      brokers.world.settle(target.exchange(sender, request.chunks, reset), 600_000),
    );
    return { request, items, response, lines, ...counter };
  }

  test("every advertised API has a row", async () => {
    const admin = await brokers.world.settle(target.connect());
    const { apiKeys } = await brokers.world.settle(admin.send(apis.apiVersions, 0, {}));
    expect(apiKeys.filter(({ apiKey }) => !WORST_ROWS.some(({ api }) => api.key === apiKey))).toEqual([]);
  });

  // This comes first: the later tests leave large groups behind, whose expiry would count as the request's work.
  test("no request costs much before login", async () => {
    for (const row of WORST_ROWS) {
      const [path] = listsOf(row);
      const cost = path && (await costOf(row, path, "most", "unauthenticated"));
      if (cost === undefined) continue;
      const title = `${row.api.name} ${row.version}`;
      expect.soft(cost.longestTurn, title).toBeLessThan(WORK_BEFORE_LOGIN_MAX);
      if (cost.request.bytes > 1000) expect.soft(cost.response, title).toBe("closed");
    }
  });

  test.each(WORST_ROWS.map((row) => [row.api.name, row.version, row] as const))(
    "%s %i",
    async (_name, _version, row) => {
      for (const path of listsOf(row)) {
        for (const sender of ["denied", "allowed"] as const) {
          for (const shape of shapes) {
            const title = `${path.join(".")}, ${shape}, ${sender}`;
            const cost = await costOf(row, path, shape, sender);
            if (cost === undefined) continue;
            const { request, response } = cost;
            expect.soft(cost.longestTurn, `work in one turn: ${title}`).toBeLessThan(TURN_WORK_MAX);
            expect.soft(cost.lines.length, `log lines: ${title}`).toBeLessThan(LOG_LINES_MAX);
            if (shape === "too many" || shape === "too long") {
              expect.soft(response, title).toBe("closed");
              expect
                .soft(cost.lines.join(), title)
                .toMatch(shape === "too many" ? /more than \d+ (items|configs)/ : /a string of more than 32767 bytes/);
              continue;
            }
            expect.soft(cost.work, `work: ${title}`).toBeLessThan(TURN_WORK_MAX + WORK_PER_ITEM_MAX * cost.items);
            let bytesMax = EXISTING_BYTES_MAX + 3 * request.bytes + RESULT_BYTES_MAX * request.count;
            if (shape === "longest") bytesMax *= 2;
            // The one result may be an error, with a message.
            if (shape === "repeated" && row.answersRepeats === undefined && !request.isShort)
              bytesMax = Number((await costOf(row, path, "single", sender))?.response) + 200;
            expect.soft(response, title).not.toBe("closed");
            expect.soft(Number(response) || 0, `response bytes: ${title}`).toBeLessThan(bytesMax);
          }
        }
      }
    },
  );

  test("nothing that was stored breaks the oldest listings, and no handler has thrown", async () => {
    const { world } = brokers;
    const admin = await world.settle(target.connect());
    const { groups } = await world.settle(admin.send(apis.listGroups, 0, { statesFilter: [], typesFilter: [] }));
    const request = { groups: groups.map(({ groupId }) => groupId), includeAuthorizedOperations: false };
    const described = await world.settle(admin.send(apis.describeGroups, 0, request));
    expect(described.groups.length).toBeGreaterThan(0);
    expect(described.groups.map(({ errorCode }) => errorCode)).toEqual(groups.map(() => 0));
    expect(
      brokers
        .node(1)
        .log.lines()
        .filter((line) => line.includes("unexpected error")),
    ).toEqual([]);
  });
}
