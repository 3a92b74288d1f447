import { errorName } from "../../../protocol/error-codes.ts";
import { nameOf } from "../consumer/assignment.ts";
import type { ConsumerEnvironment, ConsumerHeartbeatResult } from "../consumer/types.ts";
import { shareStateOf } from "../share/records.ts";
import type { ShareCore } from "../share/share-core.ts";
import type { Now, StoredRecord } from "../types.ts";
import { testEnvironment } from "./consumer-environment.ts";

export interface ScriptLine {
  readonly command: string;
  readonly plain: readonly string[];
  readonly options: ReadonlyMap<string, string>;
  readonly now: Now;
  ticket(name: string): number;
}

/**
 * The inputs of `GroupScript` for share groups. A group takes three members, and random state epochs count from 100.
 *
 *     topic t [partitions=1] [id=] [created=] [cluster=] [pending]      assignmentInterval 1000
 *     share member [epoch=0] [topics=t,u] [noMemory]                    read t-0
 *     write t-0 start= epoch= next= [leader=0] [confirmed]              reset t-0=5 …        forget t-0 …
 */
export class ShareScript {
  readonly environment: ConsumerEnvironment;
  readonly #topics = new Map<
    string,
    { id: string; partitions: number; cluster: string; topic: string; isPending: boolean }
  >();
  readonly #timing = { sessionTimeoutMs: 45_000, heartbeatIntervalMs: 5000, assignmentIntervalMs: 0 };
  readonly #catalog = {
    version: 0,
    find: (name: string) => (this.#topics.get(name)?.isPending === true ? "pending" : this.#topics.get(name)),
  };

  constructor() {
    const base = testEnvironment();
    const shares = {
      ...base.shares,
      maxSize: 3,
      timingOf: () => this.#timing,
      topicNameOf: (topicId: string) => [...this.#topics].find(([, { id }]) => id === topicId)?.[0],
      identityOf: (name: string) => this.#topics.get(name),
    };
    this.environment = { ...base, topics: this.#catalog, shares };
  }

  run(core: ShareCore, line: ScriptLine): string[] {
    const { command, plain, options, now } = line;
    const [name = ""] = plain;
    const text = (option: string, fallback = ""): string => options.get(option) ?? fallback;
    const number = (option: string): number => Number(text(option, "0"));
    const groupId = text("group", "g");
    const { topic, partition } = startOffsetOf(name);
    const key = { groupId, topicId: this.#topics.get(topic)?.id ?? "", partition };
    switch (command) {
      case "topic":
        this.#topics.set(name, {
          id: text("id", name).padEnd(22, "A"),
          partitions: Number(text("partitions", "1")),
          cluster: text("cluster"),
          topic: text("created"),
          isPending: plain.includes("pending"),
        });
        this.#catalog.version++;
        return [];
      case "assignmentInterval":
        this.#timing.assignmentIntervalMs = Number(name);
        return [];
      case "share": {
        const details = { memberId: name, rackId: null, clientId: "c", clientHost: "/h" };
        const topicNames = options.get("topics")?.split(",") ?? null;
        const request = { ...details, groupId, memberEpoch: number("epoch"), topicNames };
        core.heartbeat(
          { request, ticket: line.ticket(name), admitsPartitions: () => !plain.includes("noMemory") },
          now,
        );
        return [];
      }
      case "read": {
        const state = core.read(key);
        return [typeof state === "number" ? errorName(state) : `start=${state.startOffset} epoch=${state.stateEpoch}`];
      }
      case "write": {
        const epochs = { stateEpoch: number("epoch"), nextStateEpoch: number("next"), leaderEpoch: number("leader") };
        const write = {
          ...epochs,
          startOffset: number("start"),
          stateBatches: [],
          redeliveries: 0,
          dropped: 0,
          deadLetters: 0,
          epochStarts: [],
        };
        core.write(key, write, plain.includes("confirmed"), line.ticket(command), now);
        return [];
      }
      case "reset":
      case "forget": {
        const kind = command === "reset" ? "reset" : "delete";
        core.changeOffsets(groupId, { kind, partitions: plain.map(startOffsetOf) }, line.ticket(command), now);
        return [];
      }
      default:
        throw new Error(`no such input: ${command}`);
    }
  }
}

function startOffsetOf(word: string): { topic: string; partition: number; startOffset: number } {
  const [topic = "", partition, startOffset] = word.split(/[-=]/);
  return { topic, partition: Number(partition), startOffset: Number(startOffset) };
}

export function showHeartbeat(result: ConsumerHeartbeatResult): string {
  if ("error" in result) return errorName(result.error);
  const { memberEpoch, assignment, heartbeatIntervalMs } = result;
  const topics = Array.from(assignment ?? [], ([topic, partitions]) => `${nameOf(topic)}-${partitions.join(",")}`);
  return `epoch=${memberEpoch} ${assignment === undefined ? "unchanged" : `[${topics.join(" ")}]`} in ${heartbeatIntervalMs}`;
}

/** A state is shown as topic-partition=start#epoch. Undefined for the records of other groups. */
export function showShareRecord(record: StoredRecord): string | undefined {
  if (record.kind === "offset" && record.value?.share !== undefined) {
    const { startOffset, stateEpoch } = shareStateOf(record.value);
    return `${record.topic}-${record.partition}=${startOffset}#${stateEpoch}`;
  }
  if (record.kind !== "group" || record.value?.shareMembers === undefined) return undefined;
  const ids = record.value.shareMembers.flatMap(({ members }) => members.map(({ memberId }) => memberId));
  return `${record.groupId} epoch=${record.value.generation} [${ids.join(" ")}]`;
}
