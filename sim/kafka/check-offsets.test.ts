import { expect, test } from "vitest";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { checkOffsets, type OffsetRules } from "./check-offsets.ts";
import type { CommitCall, DeletionCall, OffsetFetchCall, GroupCall } from "./group-history.ts";

const { NONE } = ErrorCode;
const STRICT: OffsetRules = { mayExpire: () => false, mayBeDeleted: () => false };

class History {
  readonly seen: GroupCall[] = [];
  #position = 0;

  #request(result: number | "none") {
    const begun = this.#position++;
    return {
      group: "g",
      version: 9,
      broker: 1,
      begun,
      ended: result === "none" ? Infinity : this.#position++,
      owned: true,
      epoch: 1,
      code: result === "none" ? undefined : result,
    };
  }

  commit(number: number, result: number | "none" = NONE, offset = number * 10): CommitCall {
    const one: CommitCall = {
      kind: "commit",
      ...this.#request(result),
      memberId: "",
      instanceId: null,
      generation: -1,
      offsets: [{ name: "t-0", offset, number }],
      codes: result === "none" ? [] : [result],
    };
    this.seen.push(one);
    return one;
  }

  /** Undefined means that no offset is committed. */
  fetch(
    number: number | undefined,
    more: Partial<OffsetFetchCall> = {},
    offset = number === undefined ? -1 : number * 10,
  ): OffsetFetchCall {
    const one: OffsetFetchCall = {
      kind: "offsets",
      ...this.#request(NONE),
      found: [{ name: "t-0", offset, number: number ?? -1 }],
      ...more,
    };
    this.seen.push(one);
    return one;
  }

  delete(names: readonly string[] | null, result: number | "none" = NONE): DeletionCall {
    const one: DeletionCall = { kind: "deletion", ...this.#request(result), names };
    this.seen.push(one);
    return one;
  }
}

function rule(build: (history: History) => void, rules = STRICT): string | undefined {
  const history = new History();
  build(history);
  try {
    checkOffsets(history.seen, rules);
    return undefined;
  } catch (error) {
    return (error as { rule?: string }).rule;
  }
}

test("an unanswered commit may take effect after later ones, but an answered one may not", () => {
  const late = (result: number | "none"): string | undefined =>
    rule((h) => {
      h.commit(1, result);
      h.commit(2);
      h.fetch(2);
      h.fetch(1);
      h.commit(3);
      h.fetch(3);
    });
  expect(late("none")).toBeUndefined();
  expect(late(ErrorCode.COORDINATOR_NOT_AVAILABLE)).toBe("committed offsets survive");
});

test("a fetch returns the acknowledged commit or a later one, even an unacknowledged one", () => {
  expect(
    rule((h) => {
      h.fetch(undefined);
      h.commit(1);
      h.fetch(1);
      h.commit(2, "none");
      h.commit(3, ErrorCode.COORDINATOR_NOT_AVAILABLE);
      h.fetch(3);
    }),
  ).toBeUndefined();
});

test("fetching an older offset, or none, is a loss", () => {
  for (const found of [1, undefined]) {
    expect(
      rule((h) => {
        h.commit(1);
        h.commit(2);
        h.fetch(found);
      }),
    ).toBe("committed offsets survive");
  }
});

test("an unacknowledged commit that was fetched once must stay for the coordinator's epoch", () => {
  const build =
    (owned: boolean, epoch: number) =>
    (h: History): void => {
      h.commit(1, "none");
      h.fetch(1, { owned });
      h.fetch(undefined, { epoch });
    };
  expect(rule(build(true, 1))).toBe("committed offsets survive");
  expect(rule(build(true, 2))).toBeUndefined();
  expect(rule(build(false, 1))).toBeUndefined();
});

test("an acknowledged commit survives a change of coordinator", () => {
  expect(
    rule((h) => {
      h.commit(1);
      h.fetch(undefined, { epoch: 2 });
    }),
  ).toBe("committed offsets survive");
});

test("a fetch that was sent before the acknowledgement may miss it", () => {
  expect(
    rule((h) => {
      const early = h.fetch(undefined);
      early.ended = 100;
      h.commit(1);
    }),
  ).toBeUndefined();
});

test("a stale coordinator may return an old offset, but not one that was never committed", () => {
  const history = new History();
  history.commit(1);
  history.fetch(undefined, { owned: false });
  history.fetch(1);
  expect(checkOffsets(history.seen, STRICT)).toEqual({ checked: 1, outdated: 1 });
  expect(rule((h) => h.fetch(7, { owned: false }))).toBe("only committed offsets are fetched");
  expect(
    rule((h) => {
      h.commit(1);
      h.fetch(1, {}, 999);
    }),
  ).toBe("only committed offsets are fetched");
});

test("an offset may be missing after OffsetDelete, DeleteGroups, or a deletion with an unknown outcome", () => {
  for (const [names, code] of [
    [["t-0"], NONE],
    [null, NONE],
    [["t-0"], "none"],
  ] as const) {
    expect(
      rule((h) => {
        h.commit(1);
        h.delete(names, code);
        h.fetch(undefined);
      }),
    ).toBeUndefined();
  }
  for (const [names, code] of [
    [["t-1"], NONE],
    [["t-0"], ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC],
  ] as const) {
    expect(
      rule((h) => {
        h.commit(1);
        h.delete(names, code);
        h.fetch(undefined);
      }),
    ).toBe("committed offsets survive");
  }
});

test("a commit after a deletion must survive", () => {
  expect(
    rule((h) => {
      h.commit(1);
      h.delete(null);
      h.commit(2);
      h.fetch(undefined);
    }),
  ).toBe("committed offsets survive");
});

test("an offset that may expire or whose topic may be deleted can be missing, but not older", () => {
  for (const rules of [
    { ...STRICT, mayExpire: () => true },
    { ...STRICT, mayBeDeleted: () => true },
  ]) {
    const build =
      (found: number | undefined) =>
      (h: History): void => {
        h.commit(1);
        h.commit(2);
        h.fetch(found);
      };
    expect(rule(build(undefined), rules)).toBeUndefined();
    expect(rule(build(1), rules)).toBe("committed offsets survive");
  }
});
