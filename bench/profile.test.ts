// @isolated
import { expect, test } from "vitest";
import { profileOf } from "./profile.ts";

const SCRIPT = `
         swapper     0  ffffffff823e390b pv_native_safe_halt ([kernel.kallsyms])
            node    10  ffffffff823e0001 rep_movs_alternative ([kernel.kallsyms])
            node    10  ffffffff823e0002 rep_movs_alternative ([kernel.kallsyms])
            node    10      7f12bc941293 [unknown] (/tmp/perf-10.map)
            node    10      7f12bc000000 [unknown] (/lib/crc32.node (deleted))
     G1 Refine 0    10           1a0a6f8 non-virtual thunk to Generator::block_do(Block*) (/lib/libjvm.so)
     rdk:broker1    30  ffffffff823e0001 rep_movs_alternative ([kernel.kallsyms])
 C2 CompilerThre    10      55d0c0001000 PhaseLive::compute (/lib/libjvm.so)
    kworker/u8:1    31  ffffffff81000000 ext4_writepages ([kernel.kallsyms])
            java    20      7f12bc941293 [unknown] (/tmp/perf-20.map)
`;

const profile = profileOf(SCRIPT, { isServer: (pid) => pid === 10, isClient: (pid) => pid >= 30 });

test("each sample belongs to one part, and a new kernel worker is not counted as a client", () => {
  expect(profile.parts).toEqual({
    kernel: 20,
    compiled: 10,
    compiling: 10,
    runtime: 20,
    clients: 10,
    rest: 20,
    idle: 10,
  });
});

test("only the servers' functions are ranked, and an unnamed one is listed under its file", () => {
  expect(profile.costliest).toEqual([
    ["rep_movs_alternative", 20],
    ["crc32.node", 10],
    ["non-virtual thunk to Generator::block_do(Block*)", 10],
  ]);
});
