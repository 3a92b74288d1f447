import { expect, test } from "vitest";
import type { Host } from "../../../host/host.ts";
import { World } from "../../../host/sim/world.ts";
import { errorCode, OperationalError } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { alterIsr } from "../../protocol/messages/alter-isr.ts";
import { ControllerLink, type BrokerEndpoint } from "./controller-link.ts";
import { PeerLink } from "./peer-link.ts";

const LATENCY_MS = 10;

type Reply = number | "silence" | "refusal";

interface Stage {
  readonly world: World;
  readonly host: Host;
  readonly link: ControllerLink;
  /** The requests sent, as `broker@ms: newIsr`. */
  readonly requests: string[];
  readonly opened: number[];
  readonly closed: number[];
  controller: BrokerEndpoint | undefined;
  /** Scripted responses by broker; the default is NONE. */
  readonly replies: Map<number, Reply>;
  readonly send: (broker: number) => Promise<number>;
}

function at(id: number, port = 9092): BrokerEndpoint {
  return { id, host: `kafka${id}`, port };
}

function stage(): Stage {
  const world = new World({ seed: 5, timerLateMsMax: 0, clockDriftPpmMax: 0 });
  const { host } = world.addNode("one");
  const self: Omit<Stage, "link" | "send"> = {
    world,
    host,
    requests: [],
    opened: [],
    closed: [],
    controller: at(1),
    replies: new Map(),
  };
  const peer = new PeerLink({
    address: () => state.controller,
    connect: async (endpoint) => {
      self.opened.push(endpoint.port === 9092 ? endpoint.id : endpoint.port);
      let abort: (error: Error) => void = () => undefined;
      return {
        closed: false,
        send: (_api, _version, request) => {
          self.requests.push(
            `${endpoint.id}@${Math.round(world.nowMs)}: ${(request as unknown as { brokerId: number }).brokerId}`,
          );
          const reply = self.replies.get(endpoint.id) ?? ErrorCode.NONE;
          return new Promise((resolve, reject) => {
            abort = reject;
            if (reply === "silence") return;
            host.timers.after(LATENCY_MS, () =>
              reply === "refusal"
                ? reject(new OperationalError("ECONNREFUSED", "away"))
                : resolve({ errorCode: reply, topics: [] } as never),
            );
          });
        },
        close: () => {
          self.closed.push(endpoint.id);
          abort(new OperationalError("ECONNABORTED", "closed"));
        },
      };
    },
  });
  const link = new ControllerLink({ host, endpoint: () => state.controller, link: peer });
  const state: Stage = Object.assign(self, {
    link,
    send: async (broker: number) =>
      (
        await link.send(
          alterIsr,
          0,
          { brokerId: broker, brokerEpoch: 1, topics: [] },
          (response) => response.errorCode === ErrorCode.NOT_CONTROLLER,
        )
      ).errorCode,
  });
  return state;
}

test("sends requests one at a time, in order, over one connection", async () => {
  const { world, send, requests, opened } = stage();
  expect(await world.settle(Promise.all([send(7), send(8), send(9)]))).toEqual([0, 0, 0]);
  expect([requests, opened]).toEqual([["1@0: 7", "1@10: 8", "1@20: 9"], [1]]);
});

test("returns errors other than NOT_CONTROLLER unchanged", async () => {
  const { world, send, replies, requests } = stage();
  replies.set(1, ErrorCode.STALE_BROKER_EPOCH);
  expect(await world.settle(send(7))).toBe(ErrorCode.STALE_BROKER_EPOCH);
  expect(requests.length).toBe(1);
});

test("retries NOT_CONTROLLER and timeouts on a new connection after 100 ms, ahead of queued requests", async () => {
  for (const reply of [ErrorCode.NOT_CONTROLLER, "refusal"] as const) {
    const { world, send, replies, requests, opened, closed } = stage();
    replies.set(1, reply);
    world.after(150, () => replies.set(1, ErrorCode.NONE));
    await world.settle(Promise.all([send(7), send(8)]));
    expect([requests, opened, closed]).toEqual([
      ["1@0: 7", "1@110: 7", "1@220: 7", "1@230: 8"],
      [1, 1, 1],
      [1, 1],
    ]);
  }
});

test("retries with the current controller", async () => {
  const { world, send, replies, requests } = state();
  replies.set(1, ErrorCode.NOT_CONTROLLER);
  await world.settle(send(7));
  expect(requests).toEqual(["1@0: 7", "2@110: 7"]);

  function state(): Stage {
    const created = stage();
    created.world.after(50, () => (created.controller = at(2)));
    return created;
  }
});

test("opens a new link when the controller has moved since the previous request", async () => {
  const created = stage();
  await created.world.settle(created.send(7));
  created.controller = at(2);
  await created.world.settle(created.send(8));
  created.controller = at(2, 9999);
  await created.world.settle(created.send(9));
  expect([created.opened, created.closed]).toEqual([
    [1, 2, 9999],
    [1, 2],
  ]);
});

test("checks every 100 ms while there is no controller", async () => {
  const created = stage();
  created.controller = undefined;
  created.world.after(250, () => (created.controller = at(3)));
  await created.world.settle(created.send(7));
  expect(created.requests).toEqual(["3@300: 7"]);
});

test("close immediately rejects in-flight, queued and later requests", async () => {
  for (const reply of ["silence", ErrorCode.NOT_CONTROLLER] as const) {
    const { world, link, send, replies } = stage();
    replies.set(1, reply);
    const codes = Promise.all([send(7), send(8)].map((sent) => sent.then(String, errorCode)));
    await world.run({ forMs: 50 });
    link.close();
    expect(await world.settle(codes)).toEqual(["ECONNABORTED", "ECONNABORTED"]);
    expect(world.nowMs).toBe(50);
    expect(await world.settle(send(9).then(String, errorCode))).toBe("ECONNABORTED");
  }
});
