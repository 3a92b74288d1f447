import { test } from "vitest";
import { must } from "../src/lib/assert.ts";
import type { Fault } from "./fault-plan.ts";
import { WORLDS } from "./worlds.ts";

/**
 * Fault plans as `npm run sim -- --shrink` prints them. They survive changes to how seeds draw faults, but not every change
 * of timing, so a bug in the product also gets a scripted scenario.
 */

async function replay(world: string, seed: string, plan: readonly Fault[], minutes = 0): Promise<void> {
  await must(WORLDS.get(world), world).run(seed, { plan, minutes });
}

test("a session's zxid has not regressed if it sees counter 0 of an epoch and then the preceding transaction", async () => {
  await replay("nodes", "23212", [
    {
      kind: "zookeeper",
      atMs: 0,
      forMs: 3180,
      target: "leader",
      dice: [2782414479, 3542054928, 2974939679, 4096519488, 1162026477, 4150160851],
    },
    {
      kind: "fork",
      atMs: 211,
      forMs: 2245,
      target: "majority",
      dice: [2035106333, 1933930150, 917598, 2495059811, 1389309766, 1091203646],
    },
    {
      kind: "storm",
      atMs: 289,
      forMs: 2751,
      target: "leader",
      dice: [3183512441, 2505494411, 3978055359, 3908387900, 2444029336, 3657908083],
    },
  ]);
});

test("an offset may expire on the last broker that stops", async () => {
  await replay("nodes", "20522", [
    {
      kind: "absence",
      atMs: 303,
      forMs: 6270,
      target: "all",
      dice: [1999170327, 3360913807, 2032829819, 4080979820, 2207511801, 1978445199],
    },
    {
      kind: "slowNet",
      atMs: 1012,
      forMs: 3053,
      target: "coordinator",
      dice: [1534526436, 1707516621, 1504061383, 750530695, 1355683009, 2009520245],
    },
    {
      kind: "member",
      atMs: 1382,
      forMs: 2791,
      target: "all",
      dice: [3462616861, 3181947567, 273947555, 2458233842, 3242598637, 217968536],
    },
    {
      kind: "member",
      atMs: 3462,
      forMs: 493,
      target: "two",
      dice: [4150746744, 3774460623, 1458512102, 4047386072, 3578649275, 98308752],
    },
    {
      kind: "burst",
      atMs: 4253,
      forMs: 1,
      target: "leader",
      dice: [217902089, 3875293352, 1051109173, 669829520, 2491186288, 2645850042],
    },
    {
      kind: "member",
      atMs: 7604,
      forMs: 2470,
      target: "controller",
      dice: [2768742426, 434220809, 4229923402, 3314983972, 2945500810, 459486688],
    },
    {
      kind: "storm",
      atMs: 7681,
      forMs: 1234,
      target: "any",
      dice: [4001441284, 353222076, 3632474800, 1392723788, 2265188063, 2236620865],
    },
  ]);
});

test("a group that waits for a dead member is not yet compared with its log", async () => {
  await replay("nodes", "24016", [
    {
      kind: "reset",
      atMs: 0,
      forMs: 1,
      target: "any",
      dice: [736660769, 3299768409, 1965326707, 3700687741, 848724973, 3680249756],
    },
    {
      kind: "absence",
      atMs: 201,
      forMs: 6229,
      target: "leader",
      dice: [2408465607, 2315713333, 2276908308, 501043166, 3959538683, 1681339386],
    },
    {
      kind: "pause",
      atMs: 2496,
      forMs: 5340,
      target: "controller",
      dice: [3523718776, 2610997830, 3893277902, 1084101242, 3511693029, 2221852037],
    },
    {
      kind: "zookeeper",
      atMs: 2932,
      forMs: 8620,
      target: "two",
      dice: [2099097966, 2248354870, 1600976621, 3826388992, 4038281312, 3048009750],
    },
    {
      kind: "badDisk",
      atMs: 4490,
      forMs: 3615,
      target: "any",
      dice: [1674531436, 2431634904, 594903686, 1264315605, 562528050, 1106459923],
    },
    {
      kind: "absence",
      atMs: 4779,
      forMs: 4235,
      target: "majority",
      dice: [606715227, 3198450552, 979136499, 4019615656, 2233619101, 4009294392],
    },
    {
      kind: "badDisk",
      atMs: 7246,
      forMs: 1539,
      target: "two",
      dice: [1955748771, 4126162684, 1380665249, 3818236878, 1024424608, 3698808485],
    },
    {
      kind: "slowNet",
      atMs: 7850,
      forMs: 2794,
      target: "controller",
      dice: [23491247, 416988613, 4174453269, 3411558704, 835372138, 1646844578],
    },
    {
      kind: "absence",
      atMs: 8711,
      forMs: 3725,
      target: "leader",
      dice: [519052419, 3551046266, 3645855540, 1090588840, 4085192977, 979356825],
    },
    {
      kind: "fork",
      atMs: 11086,
      forMs: 3286,
      target: "any",
      dice: [1382255558, 3641233005, 2439166669, 2800441543, 740912359, 1640218447],
    },
    {
      kind: "failedSync",
      atMs: 11642,
      forMs: 1565,
      target: "coordinator",
      dice: [3452949604, 2388408628, 1176595978, 2785356333, 81689928, 1227910157],
    },
  ]);
});

test("a connect request moves its session even if the response is lost", async () => {
  await replay("nodes", "30994", [
    {
      kind: "pause",
      atMs: 0,
      forMs: 6506,
      target: "any",
      dice: [1986685873, 3344325291, 1803545662, 1765963859, 2564424727, 317351756],
    },
    {
      kind: "hop",
      atMs: 286,
      forMs: 965,
      target: "all",
      dice: [3622682432, 1387446088, 3380378789, 1134475268, 959595491, 3596091461],
    },
    {
      kind: "kill",
      atMs: 1181,
      forMs: 8397,
      target: "two",
      dice: [246689478, 2923993282, 3885130321, 1093952161, 2821719034, 3837496510],
    },
    {
      kind: "pause",
      atMs: 5017,
      forMs: 3269,
      target: "coordinator",
      dice: [334052444, 3930723948, 347306910, 2107999699, 3397669370, 2989860081],
    },
    {
      kind: "fork",
      atMs: 7073,
      forMs: 2419,
      target: "leader",
      dice: [4055851633, 2731882357, 3054374239, 3550992482, 1056301367, 99328282],
    },
  ]);
});

test("segments that the cleaner was replacing are closed when the disk fails during shutdown", async () => {
  await replay("nodes", "102277", [
    {
      kind: "badDisk",
      atMs: 0,
      forMs: 821,
      target: "coordinator",
      dice: [3756336176, 1171944304, 2533487848, 2711594958, 4273921106, 491664759],
    },
    {
      kind: "rolling",
      atMs: 135,
      forMs: 5043,
      target: "coordinator",
      dice: [287029698, 2712821842, 3264215973, 2258059441, 549902681, 3856805814],
    },
  ]);
});

test("a server that is a partition's last in-sync replica is not replaced by an empty one", async () => {
  await replay("nodes", "110668", []);
});

test("a coordinator's log may lack the empty generation whose append failed", async () => {
  await must(WORLDS.get("nodes"), "nodes").run("45148", { minutes: 0 });
});
