import { describe, expect, test } from "vitest";
import { ErrorCode } from "../protocol/error-codes.ts";
import { FetchSessionClient, nextSessionEpoch } from "./fetch-session-client.ts";

interface Wanted {
  readonly name: string;
  readonly offset: number;
}

class Bench {
  readonly session = new FetchSessionClient<Wanted>((a, b) => a.offset === b.offset);

  set(name: string, offset: number): void {
    this.session.set(name, { name, offset });
  }

  /** Returns `id/epoch`, the partitions sent and the partitions forgotten. */
  build(): string {
    const { sessionId, epoch, send, forget } = this.session.build();
    return (
      `${sessionId}/${epoch} +${send.map(({ name, offset }) => `${name}@${offset}`).join(",")} ` +
      `-${forget.map(({ name }) => name).join(",")}`
    );
  }

  /** Session 7 with a@0 and b@0, after one response. */
  static open(): Bench {
    const bench = new Bench();
    bench.set("a", 0);
    bench.set("b", 0);
    expect(bench.build()).toBe("0/0 +a@0,b@0 -");
    expect(bench.session.onResponse(0, 7, ["a", "b"])).toBe(true);
    return bench;
  }
}

describe("a full request", () => {
  test("lists all partitions in the order in which they were last set", () => {
    const bench = new Bench();
    for (const name of ["a", "b", "c"]) bench.set(name, 0);
    bench.set("a", 5);
    expect(bench.build()).toBe("0/0 +b@0,c@0,a@5 -");
  });

  test("opens a session if the response has an ID, and is repeated otherwise", () => {
    const bench = Bench.open();
    expect(bench.build()).toBe("7/1 + -");
    const none = new Bench();
    none.set("a", 0);
    none.build();
    expect(none.session.onResponse(0, 0, ["a"])).toBe(true);
    expect(none.build()).toBe("0/0 +a@0 -");
  });

  test("is repeated if the response has a missing, extra or different partition", () => {
    for (const names of [["a"], ["a", "b", "c"], ["a", "c"], ["a", "a"], []]) {
      const bench = new Bench();
      bench.set("a", 0);
      bench.set("b", 0);
      bench.build();
      expect(bench.session.onResponse(0, 7, names)).toBe(false);
      expect(bench.build()).toBe("0/0 +a@0,b@0 -");
    }
  });

  test("that closes a session is repeated without the session ID after an invalid response", () => {
    const bench = Bench.open();
    bench.session.failed();
    expect(bench.build()).toBe("7/0 +a@0,b@0 -");
    expect(bench.session.onResponse(0, 8, ["a"])).toBe(false);
    expect(bench.build()).toBe("0/0 +a@0,b@0 -");
  });

  test("is not due without partitions", () => {
    const bench = new Bench();
    expect(bench.session.due).toBe(false);
    bench.set("a", 0);
    expect(bench.session.due).toBe(true);
    bench.build();
    bench.session.failed();
    bench.session.set("a", undefined);
    expect(bench.session.due).toBe(false);
  });
});

describe("an incremental request", () => {
  test("lists only new and changed partitions", () => {
    const bench = Bench.open();
    bench.set("a", 3);
    bench.set("b", 0);
    bench.set("c", 9);
    expect(bench.build()).toBe("7/1 +a@3,c@9 -");
    expect(bench.session.onResponse(0, 7, [])).toBe(true);
    expect(bench.build()).toBe("7/2 + -");
  });

  test("forgets removed partitions, and is due for that alone", () => {
    const bench = Bench.open();
    bench.session.set("a", undefined);
    bench.session.set("b", undefined);
    expect(bench.session.due).toBe(true);
    expect(bench.build()).toBe("7/1 + -a,b");
    expect(bench.session.onResponse(0, 0, [])).toBe(true);
    expect(bench.session.due).toBe(false);
  });

  test("skips a partition that was removed and re-added unchanged, and sends one that changed", () => {
    const bench = Bench.open();
    for (const name of ["a", "b"]) bench.session.set(name, undefined);
    bench.set("a", 0);
    bench.set("b", 4);
    expect(bench.build()).toBe("7/1 +b@4 -");
  });

  test("resends a partition that an earlier request forgot", () => {
    const bench = Bench.open();
    bench.session.set("a", undefined);
    expect(bench.build()).toBe("7/1 + -a");
    bench.set("a", 0);
    expect(bench.session.onResponse(0, 7, [])).toBe(true);
    expect(bench.build()).toBe("7/2 +a@0 -");
  });

  test("includes changes made while the previous request was in flight", () => {
    const bench = Bench.open();
    bench.set("a", 3);
    bench.build();
    bench.set("a", 8);
    bench.session.set("b", undefined);
    expect([bench.session.requested("a"), bench.session.requested("b")]).toEqual([
      { name: "a", offset: 3 },
      { name: "b", offset: 0 },
    ]);
    expect(bench.session.onResponse(0, 7, ["a", "b"])).toBe(true);
    expect(bench.build()).toBe("7/2 +a@8 -b");
    expect(bench.session.requested("b")).toBeUndefined();
  });

  test("is followed by a full request if the leader has ended the session", () => {
    const bench = Bench.open();
    bench.build();
    expect(bench.session.onResponse(0, 0, ["a"])).toBe(true);
    expect(bench.build()).toBe("0/0 +a@0,b@0 -");
  });

  test("is followed by a full request that closes the session after an unknown or duplicate partition", () => {
    for (const names of [
      ["a", "x"],
      ["a", "a"],
    ]) {
      const bench = Bench.open();
      bench.build();
      expect(bench.session.onResponse(0, 7, names)).toBe(false);
      expect(bench.build()).toBe("7/0 +a@0,b@0 -");
    }
  });

  test("rejects a response that contains a partition it forgets", () => {
    const bench = Bench.open();
    bench.session.set("a", undefined);
    bench.build();
    expect(bench.session.onResponse(0, 7, ["a"])).toBe(false);
  });
});

describe("errors", () => {
  test("an unknown session is dropped by the client too", () => {
    const bench = Bench.open();
    bench.build();
    expect(bench.session.onResponse(ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0, [])).toBe(false);
    expect(bench.build()).toBe("0/0 +a@0,b@0 -");
  });

  test("any other error closes the session with the next request", () => {
    for (const error of [ErrorCode.INVALID_FETCH_SESSION_EPOCH, ErrorCode.UNKNOWN_SERVER_ERROR]) {
      const bench = Bench.open();
      bench.build();
      expect(bench.session.onResponse(error, 0, [])).toBe(false);
      expect(bench.build()).toBe("7/0 +a@0,b@0 -");
      expect(bench.session.onResponse(0, 8, ["a", "b"])).toBe(true);
      expect(bench.build()).toBe("8/1 + -");
    }
  });

  test("after a lost response, the next request closes the session and lists all partitions", () => {
    const bench = Bench.open();
    bench.set("a", 3);
    bench.build();
    bench.session.failed();
    expect(bench.build()).toBe("7/0 +b@0,a@3 -");
  });
});

test("session epochs wrap around to 1", () => {
  expect([nextSessionEpoch(1), nextSessionEpoch(0x7fff_fffe), nextSessionEpoch(0x7fff_ffff)]).toEqual([
    2, 0x7fff_ffff, 1,
  ]);
});
