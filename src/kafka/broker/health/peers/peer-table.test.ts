import { expect, test } from "vitest";
import { PeerTable } from "./peer-table.ts";

const broker = (id, { epoch = 10 * id, port = 9092, listenerName = "BROKERS" } = {}) => ({
  id,
  epoch,
  endpoints: [{ listenerName, host: `host${id}`, port }],
});

function setUp() {
  const table = new PeerTable(1, "BROKERS");
  const events = [];
  const watchOnly = (kind, ...brokers) => {
    table.watchOnly(kind, brokers, ({ id }) => {
      events.push(`start ${kind} ${id}`);
      return { close: () => events.push(`close ${kind} ${id}`) };
    });
    return events.splice(0);
  };
  return { table, events, watchOnly, ids: () => Array.from(table.rows, ({ peer }) => peer.id) };
}

test("watches each other broker once, if it has the inter-broker listener", () => {
  const { watchOnly } = setUp();
  const brokers = [broker(1), broker(2), broker(3, { listenerName: "CLIENTS" })];
  expect(watchOnly("pinger", ...brokers)).toEqual(["start pinger 2"]);
  expect(watchOnly("pinger", ...brokers)).toEqual([]);
});

test.each([{ epoch: 21 }, { port: 9093 }])("a broker that returns with %o gets a new detector", (change) => {
  const { watchOnly, ids } = setUp();
  watchOnly("pinger", broker(2));
  expect(watchOnly("pinger", broker(2, change))).toEqual(["start pinger 2", "close pinger 2"]);
  expect(ids()).toEqual([2]);
});

test("a peer has one row, until its last detector is closed", () => {
  const { table, events, watchOnly, ids } = setUp();
  watchOnly("pinger", broker(2), broker(3));
  expect(watchOnly("crashDetector", broker(2))).toEqual(["start crashDetector 2"]);
  expect(ids()).toEqual([2, 3]);
  expect(watchOnly("pinger")).toEqual(["close pinger 2", "close pinger 3"]);
  expect(ids()).toEqual([2]);
  table.closeAll("crashDetector");
  expect([events, ids()]).toEqual([["close crashDetector 2"], []]);
});

test("rows are in the order in which their pingers started", () => {
  const { watchOnly, ids } = setUp();
  watchOnly("crashDetector", broker(2), broker(3));
  watchOnly("pinger", broker(3));
  watchOnly("pinger", broker(2), broker(3));
  expect(ids()).toEqual([3, 2]);
});
