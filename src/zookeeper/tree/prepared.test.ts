import { expect, test } from "vitest";
import { ALICE, BOB, Member } from "../../../test/support/zookeeper/zookeeper-tree.ts";
import { zxid } from "../protocol/ids.ts";
import type { PreparedNode } from "./prepared.ts";

const ZXID = zxid(1);

function ephemeral(path: string, owner: bigint): PreparedNode {
  return { path, zxid: ZXID, deleted: false, version: 0, cversion: 0, aversion: 0, owner, childCount: 0, acl: [] };
}

test("ephemeralsOf reflects prepared, rolled-back and applied changes", () => {
  const { state } = new Member();
  state.put(ephemeral("/a", ALICE));
  state.put(ephemeral("/b", BOB));
  state.begin();
  state.delete("/a", ZXID);
  state.put(ephemeral("/a", BOB));
  expect([state.ephemeralsOf(ALICE), state.ephemeralsOf(BOB)]).toEqual([[], ["/b", "/a"]]);
  state.rollback();
  expect([state.ephemeralsOf(ALICE), state.ephemeralsOf(BOB)]).toEqual([["/a"], ["/b"]]);
  state.applied(ZXID);
  expect([state.ephemeralsOf(ALICE), state.ephemeralsOf(BOB)]).toEqual([[], []]);
});

test("ephemeralsOf does not scan other sessions' pending changes", () => {
  const { state } = new Member();
  let looks = 0;
  for (const path of ["/a", "/b", "/c"]) {
    state.put({
      ...ephemeral(path, BOB),
      get deleted() {
        looks += 1;
        return false;
      },
    });
  }
  state.put(ephemeral("/d", ALICE));
  looks = 0;
  expect(state.ephemeralsOf(ALICE)).toEqual(["/d"]);
  expect(looks).toBe(0);
});
