import { expect, test } from "vitest";
import { fetchShared } from "./shared-fetches.ts";

test("leaves the partitions to the caller when a quota empties the shared response", async () => {
  let requests = 0;
  const client = {
    partition: () => ({ leader: 1, leaderEpoch: 0 }),
    send: async () => ({ response: { errorCode: 0, throttleTimeMs: ++requests < 5 ? 3000 : 0, responses: [] } }),
  };
  const transfer = {
    admin: { client },
    requestBytes: 4 << 20,
    inLanes: (groups, work) => Promise.all(groups.map(work)),
  };
  const partitions = [0, 1].map((partition) => ({ topic: "t", partition }));
  const visited = [];
  await fetchShared(transfer, partitions, { offsetOf: () => 0, visit: (one) => void visited.push(one) });
  expect({ requests, visited }).toEqual({ requests: 1, visited: [] });
});
