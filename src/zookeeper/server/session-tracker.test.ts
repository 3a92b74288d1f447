import { describe, expect, test } from "vitest";
import { ErrorCode } from "../protocol/errors.ts";
import { sessionId, type SessionId } from "../protocol/ids.ts";
import { SessionTracker } from "./session-tracker.ts";

function tracker(known: Iterable<readonly [SessionId, number]> = []): SessionTracker {
  return new SessionTracker(100, known, 0);
}

/** Ticks until a session expires, and returns that time. */
function expiresAt(sessions: SessionTracker, fromMs: number, untilMs: number, hearsQuorum = true) {
  for (let now = fromMs; now <= untilMs; now += 100) if (sessions.expire(now, hearsQuorum).length > 0) return now;
  return undefined;
}

describe("a session", () => {
  const id = sessionId(7n);

  test("stays alive while touched, expires once, and is unknown after removal", () => {
    const sessions = tracker([[id, 1000]]);
    expect(expiresAt(sessions, 0, 900)).toBeUndefined();
    expect(sessions.touch(id, 1000, 900)).toBe(true);
    expect(expiresAt(sessions, 1000, 1900)).toBeUndefined();
    expect(sessions.expire(2000)).toEqual([id]);
    expect(sessions.touch(id, 1000, 2000)).toBe(false);
    expect(expiresAt(sessions, 2100, 9000)).toBeUndefined();
    sessions.remove(id);
    expect(sessions.touch(id, 1000, 9000)).toBe(false);
  });

  test("loses at most four ticks in a stall of the process", () => {
    expect(expiresAt(tracker([[id, 1000]]), 60_000, 70_000)).toBe(60_700);
  });

  test("loses no time while the leader does not hear from a quorum", () => {
    const sessions = tracker([[id, 1000]]);
    expect(expiresAt(sessions, 0, 4900, false)).toBeUndefined();
    expect(expiresAt(sessions, 5000, 9000)).toBe(6100);
  });

  test("that is closing is neither touched nor expired a second time", () => {
    const sessions = tracker([[id, 1000]]);
    sessions.close(id);
    expect(sessions.touch(id, 1000, 10)).toBe(false);
    expect(sessions.check(id, "here")).toBe(ErrorCode.sessionExpired);
    expect(expiresAt(sessions, 100, 5000)).toBeUndefined();
  });

  test("is owned by the first member to use it, until it moves to another", () => {
    const sessions = tracker([[id, 1000]]);
    expect(sessions.check(id, "here")).toBe(ErrorCode.ok);
    expect(sessions.check(id, "there")).toBe(ErrorCode.sessionMoved);
    sessions.setOwner(id, "there");
    expect(sessions.check(id, "there")).toBe(ErrorCode.ok);
    expect(sessions.check(id, "here")).toBe(ErrorCode.sessionMoved);
    expect(sessions.check(sessionId(8n), "here")).toBe(ErrorCode.sessionExpired);
  });
});
