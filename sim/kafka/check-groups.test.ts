import { describe, expect, test } from "vitest";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { checkGroups } from "./check-groups.ts";
import type { CommitCall, HeartbeatCall, JoinCall, GroupCall, SyncCall } from "./group-history.ts";

const { NONE, MEMBER_ID_REQUIRED, FENCED_INSTANCE_ID, ILLEGAL_GENERATION } = ErrorCode;
const ID = "-00000000-0000-4000-8000-000000000000";

/** Builds a history of sequential requests. A test overrides `ended` to make requests overlap. */
class History {
  readonly seen: GroupCall[] = [];
  #position = 0;

  #request(code: number | undefined, owned = true) {
    const begun = this.#position++;
    return {
      group: "g",
      version: 9,
      broker: 1,
      begun,
      ended: code === undefined ? Infinity : this.#position++,
      owned,
      epoch: 1,
      code,
    };
  }

  #add<S extends GroupCall>(seen: S): S {
    this.seen.push(seen);
    return seen;
  }

  join(memberId: string, generation: number, leader: string, more: Partial<JoinCall> = {}): JoinCall {
    return this.#add({
      kind: "join",
      ...this.#request(more.code ?? NONE),
      memberId: "",
      instanceId: null,
      given: { memberId, generation, leader, protocol: "range" },
      ...more,
    });
  }

  sync(
    memberId: string,
    generation: number,
    assigned: readonly string[],
    shared?: Readonly<Record<string, readonly string[]>>,
    more: Partial<SyncCall> = {},
  ): SyncCall {
    const code = "code" in more ? more.code : NONE;
    return this.#add({
      kind: "sync",
      ...this.#request(code),
      memberId,
      instanceId: null,
      generation,
      shared: shared && new Map(Object.entries(shared)),
      assigned,
      ...more,
      code,
    });
  }

  commit(memberId: string, generation: number, codes: readonly number[], more: Partial<CommitCall> = {}): CommitCall {
    return this.#add({
      kind: "commit",
      ...this.#request(codes[0]),
      memberId,
      instanceId: null,
      generation,
      offsets: [],
      codes,
      ...more,
    });
  }

  heartbeat(memberId: string, generation: number, code: number, more: Partial<HeartbeatCall> = {}): HeartbeatCall {
    return this.#add({ kind: "heartbeat", ...this.#request(code), memberId, instanceId: null, generation, ...more });
  }
}

function rule(build: (history: History) => void, permanent = true): string | undefined {
  const history = new History();
  build(history);
  try {
    checkGroups(history.seen, () => permanent);
    return undefined;
  } catch (error) {
    return (error as { rule?: string }).rule;
  }
}

/** Members a and b in generation 1, with a as the leader. */
function twoMembers(h: History): void {
  h.join("a", 1, "a");
  h.join("b", 1, "a");
  h.sync("a", 1, ["t-0"], { a: ["t-0"], b: ["t-1"] });
  h.sync("b", 1, ["t-1"]);
}

test("a valid history passes", () => {
  expect(
    rule((h) => {
      twoMembers(h);
      h.commit("a", 1, [NONE]);
      h.heartbeat("b", 1, NONE);
      h.join("b", 2, "b");
      h.commit("a", 1, [NONE]);
      h.sync("b", 2, ["t-0", "t-1"], { b: ["t-0", "t-1"] });
      h.commit("a", 1, [ILLEGAL_GENERATION]);
    }),
  ).toBeUndefined();
});

describe("a generation", () => {
  test("with two owners of a partition", () => {
    const build = (h: History): void => {
      h.sync("a", 1, ["t-0"], { a: ["t-0"], b: ["t-0"] });
      h.sync("b", 1, ["t-0"]);
    };
    expect(rule(build)).toBe("a partition has one owner in a generation");
    expect(rule(build, false)).toBeUndefined();
  });

  test("whose assigned members see two leaders or two protocols", () => {
    const build =
      (leader: string, protocol: string) =>
      (h: History): void => {
        h.join("a", 1, "a");
        h.join("b", 1, "a", { given: { memberId: "b", generation: 1, leader, protocol } });
        h.sync("a", 1, [], { a: [], b: [] });
        h.sync("b", 1, []);
      };
    expect(rule(build("b", "range"))).toBe("members of a generation agree on its protocol and leader");
    expect(rule(build("a", "roundrobin"))).toBe("members of a generation agree on its protocol and leader");
    expect(rule(build("a", "range"))).toBeUndefined();
  });

  test("that never completed may be reused with other members", () => {
    expect(
      rule((h) => {
        h.join("z", 1, "z");
        h.sync("z", 1, [], { z: ["t-0"] }, { code: ErrorCode.NOT_COORDINATOR });
        twoMembers(h);
      }),
    ).toBeUndefined();
  });

  test("that was started before for the same member, but not stored", () => {
    expect(
      rule((h) => {
        h.join("b", 1, "b");
        twoMembers(h);
      }),
    ).toBeUndefined();
  });

  test("in which a member has partitions that the leader did not assign to it", () => {
    expect(
      rule((h) => {
        h.sync("a", 1, ["t-0"], { a: ["t-0"], b: ["t-1"] });
        h.sync("b", 1, ["t-1", "t-2"]);
      }),
    ).toBe("members own what the leader assigned");
    expect(rule((h) => h.sync("b", 1, ["t-1"]))).toBe("members own what the leader assigned");
  });

  test("in which a static member rejoins under a new id has one owner and one leader", () => {
    expect(
      rule((h) => {
        const [one, two] = [`i${ID}`, `i${ID.replace("-0", "-1")}`];
        h.join(one, 1, one, { instanceId: "i" });
        h.sync(one, 1, ["t-0"], { [one]: ["t-0"] }, { instanceId: "i" });
        h.join(two, 1, two, { instanceId: "i" });
        h.sync(two, 1, ["t-0"], undefined, { instanceId: "i" });
      }),
    ).toBeUndefined();
  });

  test("that begins after a later one", () => {
    const build = (h: History): void => {
      h.sync("a", 5, [], { a: [] });
      h.sync("b", 4, [], { b: [] });
    };
    expect(rule(build)).toBe("generations increase");
    expect(rule(build, false)).toBeUndefined();
    expect(
      rule((h) => {
        h.sync("b", 4, [], { b: [] }, { code: undefined });
        h.sync("a", 5, [], { a: [] });
        h.sync("b", 4, []);
      }),
      "its first attempt may have succeeded",
    ).toBeUndefined();
  });
});

describe("an earlier generation", () => {
  test("commits once a later one is known", () => {
    expect(
      rule((h) => {
        twoMembers(h);
        h.sync("b", 2, [], { b: [] });
        h.commit("a", 1, [ILLEGAL_GENERATION, NONE]);
      }),
    ).toBe("a commit of an earlier generation is refused");
  });

  test("commits concurrently with the later one's SyncGroup", () => {
    expect(
      rule((h) => {
        twoMembers(h);
        const late = h.commit("a", 1, [NONE]);
        h.sync("b", 2, [], { b: [] });
        late.ended = 100;
      }),
    ).toBeUndefined();
  });

  test("has a heartbeat accepted, which only a stale coordinator may do", () => {
    const build =
      (owned: boolean) =>
      (h: History): void => {
        twoMembers(h);
        h.sync("b", 2, [], { b: [] });
        h.heartbeat("a", 1, NONE, { owned });
      };
    expect(rule(build(true))).toBe("a member of an earlier generation is told to rejoin");
    expect(rule(build(false))).toBeUndefined();
  });
});

describe("ids", () => {
  test("MEMBER_ID_REQUIRED is invalid for a static member, an old client or a member with an id, and must carry an id", () => {
    const required = { code: MEMBER_ID_REQUIRED };
    const ruleFor = (more: Partial<JoinCall>) => rule((h) => h.join("a", -1, "", { ...required, ...more }));
    expect(ruleFor({})).toBeUndefined();
    for (const wrong of [
      { instanceId: "i" },
      { version: 3 },
      { memberId: "a" },
      { given: { memberId: "", generation: -1, leader: "", protocol: "" } },
    ])
      expect(ruleFor(wrong), `invalid for ${JSON.stringify(wrong)}`).toBe(
        "MEMBER_ID_REQUIRED goes only to new dynamic members",
      );
  });

  test("a replaced static member must be fenced", () => {
    const instance = { instanceId: "i" };
    const build =
      (after: (h: History) => void) =>
      (h: History): void => {
        h.join("one", 1, "one", instance);
        h.sync("one", 1, [], { one: [] }, instance);
        h.heartbeat("one", 1, NONE, instance);
        h.join("two", 1, "one", instance);
        h.sync("two", 1, [], undefined, instance);
        after(h);
      };
    const rule2 = (after: (h: History) => void) => rule(build(after), false);
    expect(rule2((h) => h.heartbeat("one", 1, FENCED_INSTANCE_ID, instance))).toBeUndefined();
    expect(rule2((h) => h.heartbeat("two", 1, NONE, instance))).toBeUndefined();
    expect(rule2((h) => h.heartbeat("one", 1, NONE, instance))).toBe("a replaced static member is fenced");
    expect(rule2((h) => h.commit("one", 1, [NONE], instance))).toBe("a replaced static member is fenced");
    expect(rule2((h) => h.join("one", 2, "one", { ...instance, memberId: "one" }))).toBe(
      "a replaced static member is fenced",
    );
    expect(rule2((h) => h.heartbeat("one", 1, NONE, { ...instance, owned: false }))).toBeUndefined();
  });

  test("a replacement that never got its assignment may be forgotten", () => {
    expect(
      rule((h) => {
        h.join("one", 1, "one", { instanceId: "i" });
        h.join("two", 1, "one", { instanceId: "i" });
        h.heartbeat("one", 1, NONE, { instanceId: "i" });
      }, false),
    ).toBeUndefined();
  });
});
