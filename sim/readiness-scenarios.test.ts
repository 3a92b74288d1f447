import { expect, test } from "vitest";
import { whenMembersJoined } from "../src/run/local-cluster/readiness.ts";
import { memberState } from "../src/zookeeper/client/four-letter-word.ts";
import { CLIENT_PORT } from "./zookeeper/client-tap.ts";
import { EnsembleScenario } from "./zookeeper/scenario.ts";

test("a local cluster waits for its last member to join, but not for ever", async () => {
  await EnsembleScenario.play(async ({ world, roles: [late, ...majority], members, clientNode: { host } }) => {
    const addresses = members.map(({ name }) => ({ host: name, port: CLIENT_PORT }));
    const stateAfterWait = async () => {
      await whenMembersJoined(host, addresses, {}, new AbortController().signal);
      return memberState(host, { host: late.name, port: CLIENT_PORT }, 1000);
    };
    world.net.partition([late], majority);
    await world.run({ forMs: 5000 });
    expect(await world.settle(stateAfterWait())).toMatchObject({ kind: "waiting" });

    const state = stateAfterWait();
    await world.run({ forMs: 1000 });
    world.net.heal();
    expect(await world.settle(state)).toMatchObject({ kind: "serving", mode: "follower" });
  });
});
