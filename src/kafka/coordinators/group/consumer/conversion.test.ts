import { expect, test } from "vitest";
import { ErrorCode } from "../../../protocol/error-codes.ts";
import { GroupScript } from "../testing/group-script.ts";
import { MemberEpoch } from "./types.ts";

const CLIENT = { groupId: "g", instanceId: null, rackId: null, clientId: "c", clientHost: "/h", rebalanceTimeoutMs: 1 };
const SUBSCRIPTION = { topicNames: ["t"], pattern: null, assignor: null, owned: [], match: undefined };

test.each(["consumer", "classic"])("commits in flight survive conversions that end in a %s group", (kind) => {
  const script = new GroupScript();
  const { core, now } = script;
  const beat = (memberEpoch: number) =>
    core.consumerHeartbeat({ ...CLIENT, ...SUBSCRIPTION, memberId: "m", memberEpoch }, 0, now);
  const expectExactUsage = () => {
    const [group] = core.groups();
    expect(core.usage).toEqual({ groupBytes: group?.bytes ?? 0, memberBytes: group?.memberBytes ?? 0 });
  };
  script.play(["commit a t-0=5/metadata"]);
  const partitions = [{ topic: "t", partition: 1, offset: 6, leaderEpoch: -1, metadata: "", commitWallMs: undefined }];
  const producer = { producerId: 7, producerEpoch: 0 };
  core.commit({ ...CLIENT, memberId: "", generation: -1, retentionMs: undefined, partitions, producer }, 0, now);
  core.staged(2, 1);

  beat(MemberEpoch.join);
  if (kind === "classic") {
    beat(MemberEpoch.leave);
    core.appended(3, ErrorCode.NONE, 2, now);
    core.appended(4, ErrorCode.NONE, 5, now);
    core.effects.length = 0;
    script.play(["join b"]);
  }
  expect(core.find("g")).toMatchObject({ kind });
  expectExactUsage();

  core.appended(1, ErrorCode.NONE, 0, now);
  expectExactUsage();
  core.endTransaction(0, producer.producerId, true);
  expectExactUsage();
  expect(core.fetchOffsets("g", null, true).offsets.map(({ offset }) => offset)).toEqual([5, 6]);
  core.unloaded(0, now);
  expectExactUsage();
});
