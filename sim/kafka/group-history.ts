import type { Decoded, Input } from "../../src/codec/schema.ts";
import type { VersionedResponse } from "../../src/kafka/client/connection/api-negotiation.ts";
import { KafkaClient, type KafkaClientOptions, type SendOptions } from "../../src/kafka/client/kafka-client.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import type { Api } from "../../src/kafka/protocol/api.ts";
import { decodeAssignment } from "../../src/kafka/protocol/consumer-protocol.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { deleteGroups } from "../../src/kafka/protocol/messages/delete-groups.ts";
import { heartbeat } from "../../src/kafka/protocol/messages/heartbeat.ts";
import { joinGroup } from "../../src/kafka/protocol/messages/join-group.ts";
import { leaveGroup } from "../../src/kafka/protocol/messages/leave-group.ts";
import { offsetCommit } from "../../src/kafka/protocol/messages/offset-commit.ts";
import { offsetDelete } from "../../src/kafka/protocol/messages/offset-delete.ts";
import { offsetFetch } from "../../src/kafka/protocol/messages/offset-fetch.ts";
import { syncGroup } from "../../src/kafka/protocol/messages/sync-group.ts";
import type { Long } from "../../src/lib/bytes/long.ts";

/** One request to a coordinator, and its outcome. `begun` and `ended` are positions in one global order. */
interface RecordedRequest {
  readonly group: string;
  readonly version: number;
  readonly broker: number;
  readonly begun: number;
  /** Infinity if there was no response. */
  ended: number;
  /**
   * Whether the broker was the fully loaded coordinator, in one epoch, for the whole request. Other brokers may be
   * stale, and a loading coordinator answers every heartbeat with NONE (GroupCoordinator.handleHeartbeat).
   */
  owned: boolean;
  /** The coordinator's epoch at the time of the response. */
  epoch: number | undefined;
  /** The first error in the response, or NONE. Undefined if there was no response. */
  code: number | undefined;
}

interface MemberRequest extends RecordedRequest {
  readonly memberId: string;
  readonly instanceId: string | null;
}

export interface JoinCall extends MemberRequest {
  readonly kind: "join";
  given:
    | { readonly memberId: string; readonly generation: number; readonly protocol: string; readonly leader: string }
    | undefined;
}

export interface SyncCall extends MemberRequest {
  readonly kind: "sync";
  readonly generation: number;
  /** The group leader's assignment: partition names by member id. */
  readonly shared: ReadonlyMap<string, readonly string[]> | undefined;
  assigned: readonly string[] | undefined;
}

export interface HeartbeatCall extends MemberRequest {
  readonly kind: "heartbeat";
  readonly generation: number;
}

export interface LeaveCall extends RecordedRequest {
  readonly kind: "leave";
}

/** A partition's commits are numbered in the order of sending. The number travels as the commit's metadata. */
export interface NumberedOffset {
  readonly name: string;
  readonly offset: Long;
  readonly number: number;
}

export interface CommitCall extends MemberRequest {
  readonly kind: "commit";
  readonly generation: number;
  readonly offsets: readonly NumberedOffset[];
  /** In the order of `offsets`. */
  codes: readonly number[];
}

export interface OffsetFetchCall extends RecordedRequest {
  readonly kind: "offsets";
  found: readonly NumberedOffset[];
}

export interface DeletionCall extends RecordedRequest {
  readonly kind: "deletion";
  /** Null for all of the group's offsets. */
  readonly names: readonly string[] | null;
}

export type GroupCall = JoinCall | SyncCall | HeartbeatCall | LeaveCall | CommitCall | OffsetFetchCall | DeletionCall;

/** A group's coordinator. */
export interface Owner {
  readonly broker: number;
  /** The leader epoch of the group's offsets partition. */
  readonly epoch: number;
  /** Whether it has finished loading that partition. */
  readonly loaded: boolean;
}

type OwnerOf = (group: string) => Owner | undefined;

/** The requests of all clients to group coordinators, with their responses, in order. */
export class GroupHistory {
  readonly seen: GroupCall[] = [];
  /** Response counts by API and error code. */
  readonly responseCounts = new Map<string, number>();
  readonly #ownerOf: OwnerOf;
  #position = 0;

  constructor(ownerOf: OwnerOf) {
    this.#ownerOf = ownerOf;
  }

  /** Records a request, and returns the callback for its response. Undefined for APIs that are not recorded. */
  begin(api: Api, version: number, request: unknown, broker: number): ((response: unknown) => void) | undefined {
    const [seen, onResponse] = this.#describe(api, version, request, broker) ?? [];
    if (seen === undefined || onResponse === undefined) return undefined;
    const owner = this.#ownerOf(seen.group);
    this.seen.push(seen);
    return (response) => {
      const code = onResponse(response);
      const now = this.#ownerOf(seen.group);
      seen.code = code;
      seen.ended = this.#position++;
      seen.epoch = now?.epoch;
      seen.owned =
        owner?.loaded === true && now?.epoch === owner.epoch && owner.broker === broker && now.broker === broker;
      const name = `${seen.kind} ${code}`;
      this.responseCounts.set(name, (this.responseCounts.get(name) ?? 0) + 1);
    };
  }

  /** Whether this commit was sent at least once without being acknowledged. */
  isUnknown(groupAndPartition: string, number: number): boolean {
    return this.seen.some(
      (one) =>
        one.kind === "commit" &&
        one.offsets.some(
          (offset, index) =>
            offset.number === number &&
            `${one.group} ${offset.name}` === groupAndPartition &&
            one.codes[index] !== ErrorCode.NONE,
        ),
    );
  }

  /** The history entry for a request, and a function that fills in the response and returns its error code. */
  #describe(
    api: Api,
    version: number,
    sent: unknown,
    broker: number,
  ): readonly [GroupCall, (body: unknown) => number] | undefined {
    const common = (group: string): RecordedRequest => ({
      group,
      version,
      broker,
      begun: this.#position++,
      ended: Infinity,
      owned: false,
      epoch: undefined,
      code: undefined,
    });
    switch (api.key) {
      case joinGroup.key: {
        const { groupId, memberId, groupInstanceId } = sent as Input<typeof joinGroup.request>;
        const seen: JoinCall = {
          kind: "join",
          ...common(groupId),
          memberId,
          instanceId: groupInstanceId ?? null,
          given: undefined,
        };
        return [
          seen,
          (body) => {
            const {
              errorCode,
              memberId: given,
              generationId: generation,
              protocolName,
              leader,
            } = body as Decoded<typeof joinGroup.response>;
            seen.given = { memberId: given, generation, protocol: protocolName ?? "", leader };
            return errorCode;
          },
        ];
      }
      case syncGroup.key: {
        const {
          groupId,
          memberId,
          groupInstanceId,
          generationId: generation,
          assignments,
        } = sent as Input<typeof syncGroup.request>;
        const shared =
          assignments.length === 0
            ? undefined
            : new Map(assignments.map(({ memberId: to, assignment }) => [to, partitionsIn(assignment)]));
        const seen: SyncCall = {
          kind: "sync",
          ...common(groupId),
          memberId,
          instanceId: groupInstanceId ?? null,
          generation,
          shared,
          assigned: undefined,
        };
        return [
          seen,
          (body) => {
            const { errorCode, assignment } = body as Decoded<typeof syncGroup.response>;
            seen.assigned = partitionsIn(assignment);
            return errorCode;
          },
        ];
      }
      case heartbeat.key: {
        const {
          groupId,
          memberId,
          groupInstanceId,
          generationId: generation,
        } = sent as Input<typeof heartbeat.request>;
        return [
          { kind: "heartbeat", ...common(groupId), memberId, instanceId: groupInstanceId ?? null, generation },
          (body) => (body as Decoded<typeof heartbeat.response>).errorCode,
        ];
      }
      case leaveGroup.key: {
        const { groupId } = sent as Input<typeof leaveGroup.request>;
        return [
          { kind: "leave", ...common(groupId) },
          (body) => {
            const { errorCode, members } = body as Decoded<typeof leaveGroup.response>;
            return firstError([errorCode, ...members.map((member) => member.errorCode)]);
          },
        ];
      }
      case offsetCommit.key: {
        const {
          groupId,
          memberId = "",
          groupInstanceId = null,
          generationIdOrMemberEpoch: generation = -1,
          topics,
        } = sent as Input<typeof offsetCommit.request>;
        const offsets = topics.flatMap(({ name, partitions }) =>
          partitions.map(({ partitionIndex, committedOffset: offset, committedMetadata }) => ({
            name: partitionName(name, partitionIndex),
            offset,
            number: numberIn(committedMetadata),
          })),
        );
        const seen: CommitCall = {
          kind: "commit",
          ...common(groupId),
          memberId,
          instanceId: groupInstanceId,
          generation,
          offsets,
          codes: [],
        };
        return [
          seen,
          (body) => {
            const results = new Map(
              (body as Decoded<typeof offsetCommit.response>).topics.flatMap(({ name, partitions }) =>
                partitions.map(
                  ({ partitionIndex, errorCode }) => [partitionName(name, partitionIndex), errorCode] as const,
                ),
              ),
            );
            seen.codes = offsets.map(({ name }) => results.get(name) ?? ErrorCode.UNKNOWN_SERVER_ERROR);
            return firstError(seen.codes);
          },
        ];
      }
      case offsetFetch.key: {
        const { groupId, groups } = sent as Input<typeof offsetFetch.request>;
        const seen: OffsetFetchCall = { kind: "offsets", ...common(groups[0]?.groupId ?? groupId), found: [] };
        return [
          seen,
          (body) => {
            const response = body as Decoded<typeof offsetFetch.response>;
            const results = response.groups[0] ?? response;
            seen.found = results.topics.flatMap(({ name, partitions }) =>
              partitions.map(({ partitionIndex, committedOffset: offset, metadata }) => ({
                name: partitionName(name, partitionIndex),
                offset,
                number: numberIn(metadata),
              })),
            );
            return firstError([
              results.errorCode,
              ...results.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode)),
            ]);
          },
        ];
      }
      case deleteGroups.key: {
        const { groupsNames } = sent as Input<typeof deleteGroups.request>;
        return [
          { kind: "deletion", ...common(groupsNames[0] ?? ""), names: null },
          (body) =>
            firstError((body as Decoded<typeof deleteGroups.response>).results.map(({ errorCode }) => errorCode)),
        ];
      }
      case offsetDelete.key: {
        const { groupId, topics } = sent as Input<typeof offsetDelete.request>;
        const names = topics.flatMap(({ name, partitions }) =>
          partitions.map(({ partitionIndex }) => partitionName(name, partitionIndex)),
        );
        return [
          { kind: "deletion", ...common(groupId), names },
          (body) => {
            const { errorCode, topics: results } = body as Decoded<typeof offsetDelete.response>;
            return firstError([
              errorCode,
              ...results.flatMap(({ partitions }) => partitions.map((partition) => partition.errorCode)),
            ]);
          },
        ];
      }
      default:
        return undefined;
    }
  }
}

/** A client that records its requests to coordinators. */
export class TappedClient extends KafkaClient {
  readonly #history: GroupHistory;

  constructor(options: KafkaClientOptions, history: GroupHistory) {
    super(options);
    this.#history = history;
  }

  override async send<A extends Api>(
    to: number | "any" | "controller",
    api: A,
    request: (version: number) => Input<A["request"]>,
    options?: SendOptions,
  ): Promise<VersionedResponse<A>> {
    if (typeof to !== "number") return super.send(to, api, request, options);
    let onResponse: ((response: unknown) => void) | undefined;
    const tapped = (version: number): Input<A["request"]> => {
      const sent = request(version);
      onResponse = this.#history.begin(api, version, sent, to);
      return sent;
    };
    const body = await super.send(to, api, tapped, options);
    onResponse?.(body.response);
    return body;
  }
}

function partitionsIn(assignment: Buffer): string[] {
  const decoded = assignment.length === 0 ? undefined : decodeAssignment(assignment);
  return (decoded?.assignedPartitions ?? [])
    .flatMap(({ topic, partitions }) => partitions.map((partition) => partitionName(topic, partition)))
    .toSorted();
}

function numberIn(metadata: string | null): number {
  return metadata === null || metadata === "" ? -1 : Number(metadata);
}

function firstError(codes: readonly number[]): number {
  return codes.find((code) => code !== ErrorCode.NONE) ?? ErrorCode.NONE;
}
