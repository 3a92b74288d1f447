import { describe, expect, test } from "vitest";
import { assert } from "../../../lib/assert.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import type { JoinResult, StoredMember, SyncResult } from "../../coordinators/group/types.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { deleteGroups } from "../../protocol/messages/delete-groups.ts";
import { describeGroups } from "../../protocol/messages/describe-groups.ts";
import { heartbeat } from "../../protocol/messages/heartbeat.ts";
import { joinGroup } from "../../protocol/messages/join-group.ts";
import { leaveGroup } from "../../protocol/messages/leave-group.ts";
import { listGroups } from "../../protocol/messages/list-groups.ts";
import { syncGroup } from "../../protocol/messages/sync-group.ts";
import { NOT_REQUESTED } from "../security/authorized-operations.ts";
import { Served } from "../testing/served.ts";
import { deleteGroupsRoute } from "./delete-groups.ts";
import { describeGroupsRoute } from "./describe-groups.ts";
import { heartbeatRoute } from "./heartbeat.ts";
import { joinGroupRoute } from "./join-group.ts";
import { leaveGroupRoute } from "./leave-group.ts";
import { listGroupsRoute } from "./list-groups.ts";
import { syncGroupRoute } from "./sync-group.ts";

/** A coordinator that records its calls and returns preset results. */
class FakeGroups implements Pick<
  GroupCoordinator,
  "join" | "sync" | "heartbeat" | "leave" | "describe" | "list" | "deleteGroups"
> {
  readonly requested: unknown[] = [];
  joined: JoinResult | "superseded" = {
    error: ErrorCode.NONE,
    memberId: "m-1",
    generation: 4,
    protocolType: "consumer",
    protocolName: "range",
    leaderId: "m-0",
    skipAssignment: true,
    members: [],
  };
  synced: SyncResult | "superseded" = {
    error: ErrorCode.NONE,
    protocolType: "consumer",
    protocolName: "range",
    assignment: Buffer.from("mine"),
  };
  left: ReturnType<GroupCoordinator["leave"]> = { error: ErrorCode.NONE, members: [ErrorCode.NONE] };
  described: ReturnType<GroupCoordinator["describe"]> = {
    error: ErrorCode.NONE,
    state: "Dead",
    protocolType: "",
    protocolName: "",
    members: [],
  };

  join(request): ReturnType<GroupCoordinator["join"]> {
    this.requested.push({ ...request, protocols: [...request.protocols] });
    return Promise.resolve(this.joined);
  }

  sync(request): ReturnType<GroupCoordinator["sync"]> {
    this.requested.push({ ...request, assignments: [...request.assignments] });
    return Promise.resolve(this.synced);
  }

  heartbeat(...request: Parameters<GroupCoordinator["heartbeat"]>): ErrorCode {
    this.requested.push(...request);
    return ErrorCode.REBALANCE_IN_PROGRESS;
  }

  leave(...request: Parameters<GroupCoordinator["leave"]>): ReturnType<GroupCoordinator["leave"]> {
    this.requested.push(request);
    return this.left;
  }

  describe(groupId: string): ReturnType<GroupCoordinator["describe"]> {
    this.requested.push(groupId);
    return this.described;
  }

  *list(...request: Parameters<GroupCoordinator["list"]>): ReturnType<GroupCoordinator["list"]> {
    yield 1;
    this.requested.push(request);
    return {
      error: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
      groups: [{ groupId: "g", protocolType: "consumer", state: "Stable", type: "classic" }],
    };
  }

  fetchOffsets(): ReturnType<GroupCoordinator["fetchOffsets"]> {
    return { error: ErrorCode.NONE, offsets: [] };
  }

  deleteGroups(ids: readonly string[]): readonly ErrorCode[] {
    this.requested.push(ids);
    return ids.map((id) => (id === "g" ? ErrorCode.NONE : ErrorCode.GROUP_ID_NOT_FOUND));
  }
}

async function setUp(): Promise<{ groups: FakeGroups; served: Served }> {
  const groups = new FakeGroups();
  const routes = [
    joinGroupRoute(groups),
    syncGroupRoute(groups),
    heartbeatRoute(groups),
    leaveGroupRoute(groups),
    describeGroupsRoute(groups),
    listGroupsRoute(groups),
    deleteGroupsRoute(groups),
  ];
  return { groups, served: await Served.start(routes) };
}

function versionsOf(api: Api): number[] {
  const { first, last } = api.request.versions;
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

describe("JoinGroup", () => {
  const request = {
    groupId: "g",
    sessionTimeoutMs: 6000,
    rebalanceTimeoutMs: 9000,
    memberId: "m-1",
    groupInstanceId: null,
    protocolType: "consumer",
    protocols: [
      { name: "range", metadata: Buffer.from("r") },
      { name: "sticky", metadata: Buffer.from("s") },
    ],
    reason: "why not",
  };

  test.each(versionsOf(joinGroup))(
    "version %i: passes the request to the coordinator and returns its result",
    async (version) => {
      const { groups, served } = await setUp();
      assert(groups.joined !== "superseded", "an answer");
      groups.joined = { ...groups.joined, members: [{ memberId: "m-0", instanceId: "i", metadata: Buffer.from("x") }] };
      const response = await served.send(joinGroup, version, request);
      expect(groups.requested).toEqual([
        {
          groupId: "g",
          memberId: "m-1",
          instanceId: null,
          clientId: "client-7",
          clientHost: expect.stringMatching(/^\/[\w.]+$/),
          // Clients before 0.10.1 send no rebalance timeout.
          rebalanceTimeoutMs: version === 0 ? 6000 : 9000,
          sessionTimeoutMs: 6000,
          protocolType: "consumer",
          protocols: request.protocols,
          requireKnownMemberId: version >= 4,
          supportsSkipping: version === 9,
          reason: version >= 8 ? "why not" : null,
          connection: expect.any(Number),
        },
      ]);
      expect(response).toEqual({
        throttleTimeMs: 0,
        errorCode: 0,
        generationId: 4,
        protocolType: version >= 7 ? "consumer" : null,
        protocolName: "range",
        leader: "m-0",
        skipAssignment: version === 9,
        memberId: "m-1",
        members: [{ memberId: "m-0", groupInstanceId: version >= 5 ? "i" : null, metadata: Buffer.from("x") }],
      });
    },
  );

  test.each([5, 9])("version %i: a static member joins without a member id", async (version) => {
    const { groups, served } = await setUp();
    await served.send(joinGroup, version, { ...request, groupInstanceId: "i" });
    expect(groups.requested).toMatchObject([{ instanceId: "i", requireKnownMemberId: false }]);
  });

  test("a missing protocol name is empty up to version 6, and null from 7 on", async () => {
    const { groups, served } = await setUp();
    groups.joined = {
      error: ErrorCode.MEMBER_ID_REQUIRED,
      memberId: "m-2",
      generation: -1,
      protocolType: null,
      protocolName: null,
      leaderId: "",
      skipAssignment: false,
      members: [],
    };
    for (const version of versionsOf(joinGroup)) {
      expect(await served.send(joinGroup, version, request)).toMatchObject({
        errorCode: 79,
        memberId: "m-2",
        generationId: -1,
        protocolName: version < 7 ? "" : null,
        leader: "",
        members: [],
      });
    }
  });

  test("closes the connection of a superseded request without a response", async () => {
    const { groups, served } = await setUp();
    groups.joined = "superseded";
    await expect(served.send(joinGroup, 9, request)).rejects.toMatchObject({ code: "ECONNRESET" });
  });
});

describe("SyncGroup", () => {
  const request = {
    groupId: "g",
    generationId: 4,
    memberId: "m-1",
    groupInstanceId: "i",
    protocolType: "consumer",
    protocolName: "range",
    assignments: [{ memberId: "m-1", assignment: Buffer.from("a") }],
  };

  test.each(versionsOf(syncGroup))(
    "version %i: passes the assignments to the coordinator and returns the member's own",
    async (version) => {
      const { groups, served } = await setUp();
      const response = await served.send(syncGroup, version, request);
      const protocol =
        version >= 5 ? { protocolType: "consumer", protocolName: "range" } : { protocolType: null, protocolName: null };
      expect(groups.requested).toEqual([
        {
          groupId: "g",
          memberId: "m-1",
          instanceId: version >= 3 ? "i" : null,
          generation: 4,
          ...protocol,
          assignments: request.assignments,
        },
      ]);
      expect(response).toEqual({ throttleTimeMs: 0, errorCode: 0, ...protocol, assignment: Buffer.from("mine") });
    },
  );

  test("rejects a request without protocol type or name from version 5 on", async () => {
    const { groups, served } = await setUp();
    for (const lacking of [{ protocolType: null }, { protocolName: null }]) {
      expect(await served.send(syncGroup, 5, { ...request, ...lacking })).toMatchObject({
        errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
        assignment: Buffer.alloc(0),
      });
    }
    expect(groups.requested).toEqual([]);
  });

  test("closes the connection of a superseded request without a response", async () => {
    const { groups, served } = await setUp();
    groups.synced = "superseded";
    await expect(served.send(syncGroup, 5, request)).rejects.toMatchObject({ code: "ECONNRESET" });
  });
});

test.each(versionsOf(heartbeat))("Heartbeat, version %i", async (version) => {
  const { groups, served } = await setUp();
  const response = await served.send(heartbeat, version, {
    groupId: "g",
    generationId: 4,
    memberId: "m-1",
    groupInstanceId: "i",
  });
  expect(groups.requested).toEqual([
    { groupId: "g", memberId: "m-1", instanceId: version >= 3 ? "i" : null, generation: 4 },
  ]);
  expect(response).toEqual({ throttleTimeMs: 0, errorCode: ErrorCode.REBALANCE_IN_PROGRESS });
});

describe("LeaveGroup", () => {
  const members = [
    { memberId: "m-1", groupInstanceId: null, reason: "done" },
    { memberId: "", groupInstanceId: "i" },
  ];

  test.each([0, 1, 2])("version %i: returns the single member's error at the top level", async (version) => {
    const { groups, served } = await setUp();
    groups.left = { error: ErrorCode.NONE, members: [ErrorCode.UNKNOWN_MEMBER_ID] };
    expect(await served.send(leaveGroup, version, { groupId: "g", memberId: "m-1", members: [] })).toMatchObject({
      errorCode: ErrorCode.UNKNOWN_MEMBER_ID,
    });
    groups.left = { error: ErrorCode.NONE, members: [ErrorCode.NONE] };
    expect(await served.send(leaveGroup, version, { groupId: "g", memberId: "m-1", members: [] })).toMatchObject({
      errorCode: ErrorCode.NONE,
    });
    expect(groups.requested[0]).toEqual(["g", [{ memberId: "m-1", instanceId: null, connection: expect.any(Number) }]]);
  });

  test.each([3, 4, 5])("version %i: several members, each with its own error", async (version) => {
    const { groups, served } = await setUp();
    groups.left = { error: ErrorCode.NONE, members: [ErrorCode.NONE, ErrorCode.FENCED_INSTANCE_ID] };
    expect(await served.send(leaveGroup, version, { groupId: "g", memberId: "", members })).toEqual({
      throttleTimeMs: 0,
      errorCode: 0,
      members: [
        { memberId: "m-1", groupInstanceId: null, errorCode: 0 },
        { memberId: "", groupInstanceId: "i", errorCode: ErrorCode.FENCED_INSTANCE_ID },
      ],
    });
    expect(groups.requested).toEqual([
      [
        "g",
        [
          { memberId: "m-1", instanceId: null, reason: version >= 5 ? "done" : null, connection: expect.any(Number) },
          { memberId: "", instanceId: "i", reason: null, connection: expect.any(Number) },
        ],
      ],
    ]);
  });

  test("returns a group error at the top level in every version, without members", async () => {
    const { groups, served } = await setUp();
    groups.left = { error: ErrorCode.NOT_COORDINATOR, members: [] };
    for (const version of versionsOf(leaveGroup)) {
      expect(await served.send(leaveGroup, version, { groupId: "g", memberId: "m-1", members })).toEqual({
        throttleTimeMs: 0,
        errorCode: ErrorCode.NOT_COORDINATOR,
        members: [],
      });
    }
  });
});

describe("DescribeGroups", () => {
  const NO_ACTIVITY = {
    hasActivity: false,
    rebalanceEvents: [],
    stalls: [],
    isNewlyLoaded: false,
    pastStalls: [],
    activityTopics: [],
  };
  const member: StoredMember = {
    memberId: "m-1",
    instanceId: "i",
    clientId: "c",
    clientHost: "/10.0.0.1",
    rebalanceTimeoutMs: 1,
    sessionTimeoutMs: 2,
    subscription: Buffer.from("wants"),
    assignment: Buffer.from("has"),
  };

  test.each(versionsOf(describeGroups))(
    "version %i: describes a stable group with subscriptions and assignments",
    async (version) => {
      const { groups, served } = await setUp();
      groups.described = {
        error: ErrorCode.NONE,
        state: "Stable",
        protocolType: "consumer",
        protocolName: "range",
        members: [member],
      };
      const response = await served.send(describeGroups, version, {
        groups: ["g", "h"],
        includeAuthorizedOperations: true,
      });
      const described = {
        ...NO_ACTIVITY,
        errorCode: 0,
        errorMessage: null,
        groupState: "Stable",
        protocolType: "consumer",
        protocolData: "range",
        members: [
          {
            memberId: "m-1",
            groupInstanceId: version >= 4 ? "i" : null,
            clientId: "c",
            clientHost: "/10.0.0.1",
            memberMetadata: Buffer.from("wants"),
            memberAssignment: Buffer.from("has"),
          },
        ],
        // Read, delete and describe are operations 3, 6 and 8.
        authorizedOperations: version >= 3 ? 0b1101_0100_1000 : NOT_REQUESTED,
      };
      expect(response).toEqual({
        throttleTimeMs: 0,
        groups: [
          { ...described, groupId: "g" },
          { ...described, groupId: "h" },
        ],
      });
      expect(groups.requested).toEqual(["g", "h"]);
      expect(
        await served.send(describeGroups, version, { groups: ["g"], includeAuthorizedOperations: false }),
      ).toMatchObject({ groups: [{ authorizedOperations: NOT_REQUESTED }] });
    },
  );

  test.each(["PreparingRebalance", "CompletingRebalance", "Empty"])(
    "a group in %s lists its members without subscriptions and assignments",
    async (state) => {
      const { groups, served } = await setUp();
      groups.described = {
        error: ErrorCode.NONE,
        state,
        protocolType: "consumer",
        protocolName: "range",
        members: [member],
      };
      expect(await served.send(describeGroups, 5, { groups: ["g"], includeAuthorizedOperations: false })).toMatchObject(
        {
          groups: [
            {
              groupState: state,
              protocolType: "consumer",
              protocolData: "",
              members: [{ memberId: "m-1", memberMetadata: Buffer.alloc(0), memberAssignment: Buffer.alloc(0) }],
            },
          ],
        },
      );
    },
  );

  test("an unknown group is Dead without an error; a group with an error has no other fields", async () => {
    const { groups, served } = await setUp();
    expect(await served.send(describeGroups, 5, { groups: ["g"], includeAuthorizedOperations: true })).toMatchObject({
      groups: [{ errorCode: 0, groupState: "Dead", members: [], authorizedOperations: 0b1101_0100_1000 }],
    });
    groups.described = {
      error: ErrorCode.NOT_COORDINATOR,
      state: "Dead",
      protocolType: "",
      protocolName: "",
      members: [],
    };
    expect(await served.send(describeGroups, 5, { groups: ["g"], includeAuthorizedOperations: true })).toEqual({
      throttleTimeMs: 0,
      groups: [
        {
          ...NO_ACTIVITY,
          errorCode: ErrorCode.NOT_COORDINATOR,
          errorMessage: null,
          groupId: "g",
          groupState: "",
          protocolType: "",
          protocolData: "",
          members: [],
          authorizedOperations: NOT_REQUESTED,
        },
      ],
    });
  });
});

test.each(versionsOf(listGroups))(
  "ListGroups, version %i: returns the loaded groups along with the error",
  async (version) => {
    const { groups, served } = await setUp();
    const response = await served.send(listGroups, version, { statesFilter: ["Stable"], typesFilter: ["classic"] });
    expect(groups.requested).toEqual([[version >= 4 ? ["Stable"] : [], version >= 5 ? ["classic"] : []]]);
    expect(response).toEqual({
      throttleTimeMs: 0,
      errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
      groups: [
        {
          groupId: "g",
          protocolType: "consumer",
          groupState: version >= 4 ? "Stable" : "",
          groupType: version >= 5 ? "classic" : "",
        },
      ],
    });
  },
);

test.each(versionsOf(deleteGroups))(
  "DeleteGroups, version %i: a group that appears twice gets one result",
  async (version) => {
    const { groups, served } = await setUp();
    expect(await served.send(deleteGroups, version, { groupsNames: ["h", "g", "h"] })).toEqual({
      throttleTimeMs: 0,
      results: [
        { groupId: "h", errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: null },
        { groupId: "g", errorCode: 0, errorMessage: null },
      ],
    });
    expect(groups.requested).toEqual([["h", "g"]]);
  },
);
