import { expect, test } from "vitest";
import { newTree, SESSIONS } from "../../../../test/support/zookeeper/zookeeper-tree.ts";
import { World } from "../../../host/sim/world.ts";
import { must } from "../../../lib/assert.ts";
import { juteLimits } from "../../jute/limits.ts";
import { zxid } from "../../protocol/ids.ts";
import { OpCode } from "../../protocol/op-codes.ts";
import { encodeTransaction, type Transaction, type TxnBody } from "../../protocol/transactions.ts";
import { Database } from "../../store/database.ts";
import { EpochFiles } from "../../store/epochs.ts";
import { finalizeHistory } from "./history.ts";

test("a snapshot in progress when the term ends excludes transactions that a later leader truncates", async () => {
  const world = new World({ seed: 1 });
  const { host } = world.addNode("a");
  const settle = <T>(promise: Promise<T>): Promise<T> => world.settle(promise);
  const database = await settle(
    Database.open(host, {
      dataDir: "/zk",
      dataLogDir: "/zk",
      autocreate: true,
      trustEmptySnapshot: false,
      limits: juteLimits(),
      preallocateBytes: 0,
      snapCount: 100_000,
      forceSync: true,
      syncWarningMs: 1000,
      newTree,
    }),
  );
  const log = async (id: number, body: TxnBody): Promise<Transaction> => {
    const transaction = encodeTransaction(
      { clientId: must(SESSIONS[0], "a session"), cxid: 0, zxid: zxid(id), time: id },
      body,
    );
    database.append(transaction);
    await settle(database.flushed());
    return transaction;
  };
  // More data than a snapshot writes in one slice.
  const paths = ["/a", "/b", "/c", "/d", "/e", "/f", "/g", "/h"];
  for (const [at, path] of paths.entries()) {
    database.apply(
      await log(at + 1, {
        type: OpCode.create,
        record: { path, data: Buffer.alloc(90_000, "old"), acl: null, ephemeral: false, parentCVersion: -1 },
      }),
    );
  }
  const uncommitted = await log(9, {
    type: OpCode.setData,
    record: { path: "/h", data: Buffer.from("new"), version: 1 },
  });

  const epochs = await settle(EpochFiles.load(host.disk, "/zk/version-2", zxid(0)));
  const snapshot = database.takeSnapshot();
  await settle(finalizeHistory({ database, epochs }, [uncommitted]));
  expect(database.tree.lastZxid).toBe(9);
  await settle(snapshot);
  await settle(database.truncate(zxid(8)));
  const data = paths.map((path) =>
    database.tree
      .dataOf(must(database.tree.find(path), path))
      ?.subarray(0, 3)
      .toString(),
  );
  expect(data).toEqual(paths.map(() => "old"));
});
