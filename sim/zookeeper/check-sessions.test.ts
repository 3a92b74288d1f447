import { expect, test } from "vitest";
import { ErrorCode } from "../../src/zookeeper/protocol/errors.ts";
import { makeZxid, NO_SESSION, sessionId, ZXID_ZERO } from "../../src/zookeeper/protocol/ids.ts";
import { OpCode } from "../../src/zookeeper/protocol/op-codes.ts";
import { encodeTransaction } from "../../src/zookeeper/protocol/transactions.ts";
import { checkHistory } from "./check-history.ts";
import { checkSessions } from "./check-sessions.ts";
import type { Transcript } from "./client-tap.ts";

const SESSION = sessionId(7n);
const OBSERVER = { reply: () => undefined, transaction: () => undefined };

/** Opens the session, and then refuses its write because it has moved. */
const HISTORY = [
  { type: OpCode.createSession, record: { timeOut: 4000 } },
  { type: OpCode.error, record: { err: ErrorCode.sessionMoved } },
].map((body, cxid) => encodeTransaction({ clientId: SESSION, cxid, zxid: makeZxid(1, cxid + 1), time: 0 }, body));

function connection(more: Partial<Transcript> = {}): Transcript {
  const opened = { client: "c", server: "s", openedAt: 0, openedMs: 0, lastZxidSeen: ZXID_ZERO, timeoutMs: 4000 };
  return {
    ...opened,
    requestedSession: NO_SESSION,
    session: SESSION,
    expired: false,
    calls: [],
    received: [],
    ...more,
  };
}

function callOn(transcript: Transcript, type: number) {
  return { at: 1, atMs: 1, xid: 1, type, body: Buffer.alloc(0), transcript, reply: undefined };
}

test("a session's zxid has not regressed if it sees counter 0 of an epoch and then the preceding transaction", () => {
  const model = checkHistory(HISTORY.slice(0, 1), [], OBSERVER);
  const seeing = (...zxids: number[]) => {
    const call = callOn(connection(), OpCode.exists);
    const received = zxids.map((zxid) => ({ kind: "reply", at: 2, atMs: 2, zxid, err: 0, body: call.body, call }));
    return () => checkSessions([connection({ received })], model, HISTORY);
  };
  expect(seeing(makeZxid(2, 0), makeZxid(1, 2))).not.toThrow();
  expect(seeing(makeZxid(2, 0), makeZxid(1, 1))).toThrow("after its session had seen");
  expect(seeing(makeZxid(2, 1), makeZxid(1, 2))).toThrow("after its session had seen");
});

test("a connect request moves its session even if the response is lost", () => {
  const first = connection();
  first.calls.push(callOn(first, OpCode.setData));
  const unanswered = connection({ requestedSession: SESSION, session: NO_SESSION });
  expect(() => checkHistory(HISTORY, [first], OBSERVER)).toThrow("without a reason");
  expect(() => checkHistory(HISTORY, [first, unanswered], OBSERVER)).not.toThrow();
});
