import type { Input } from "../../../src/codec/schema.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { must } from "../../../src/lib/assert.ts";
import { outcome, sortedList, type Conversation } from "./conversation.ts";
import type { Topic } from "./topic.ts";

export type Heartbeat = Partial<Input<typeof apis.shareGroupHeartbeat.request>>;
export type Configs = Readonly<Record<string, string | number>>;

const GROUP_RESOURCE = 32;
const idOf = ({ topicId }: { readonly topicId: string }): string => (/^A+$/.test(topicId) ? "without id" : "with id");

/** The requests to a share group's coordinator. Most methods return the response as the text that is compared. */
export class Group {
  readonly #talk: Conversation;
  readonly id: string;
  readonly epochs = new Map<string, number>();
  /** How many partitions each member's heartbeats have assigned to it. */
  readonly #loads = new Map<string, number>();

  constructor(talk: Conversation, id = talk.name) {
    this.#talk = talk;
    this.id = id;
  }

  /** Waits for the coordinator, and sets the configs. The group does not exist yet. */
  static async prepare(talk: Conversation, configs: Configs = {}): Promise<Group> {
    const group = new Group(talk);
    await talk.send(apis.findCoordinator, 3, { key: group.id, coordinatorKeys: [] });
    await talk.until(
      "the coordinator has loaded",
      () => group.describe(),
      (text) => text === "GROUP_ID_NOT_FOUND",
    );
    for (const [name, value] of Object.entries(configs))
      talk.note(`set ${name}=${value}`, await group.set(name, value));
    return group;
  }

  async heartbeat(memberId: string, fields: Heartbeat = {}): Promise<string> {
    const request = { groupId: this.id, memberId, memberEpoch: this.epochs.get(memberId) ?? 1, ...fields };
    const response = await this.#talk.send(apis.shareGroupHeartbeat, 1, request);
    if (response.errorCode !== 0) return outcome(response);
    const { memberEpoch, assignment, heartbeatIntervalMs } = response;
    if (memberEpoch < 0) this.epochs.delete(memberId);
    else this.epochs.set(memberId, memberEpoch);
    if (assignment !== null)
      this.#loads.set(memberId, assignment.topicPartitions.flatMap(({ partitions }) => partitions).length);
    return `${response.memberId}, epoch ${memberEpoch > 0 ? "above 0" : memberEpoch}, every ${heartbeatIntervalMs} ms`;
  }

  join(memberId: string, subscribedTopicNames: string[]): Promise<string> {
    return this.heartbeat(memberId, { memberEpoch: 0, subscribedTopicNames });
  }

  leave(memberId: string): Promise<string> {
    return this.heartbeat(memberId, { memberEpoch: -1 });
  }

  /** Sends heartbeats until the partitions of exactly these topics are assigned, and every member knows its own. */
  async untilAssigned(topics: readonly Topic[]): Promise<void> {
    const total = topics.reduce((sum, topic) => sum + topic.partitions, 0);
    const round = async () => {
      for (const memberId of this.epochs.keys()) await this.heartbeat(memberId);
      return this.#described();
    };
    await this.#talk.until("every partition is assigned", round, ({ members, groupEpoch }) => {
      const assigned = new Set<string>();
      for (const { memberId, memberEpoch, assignment } of members) {
        const own = assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
          partitions.map((at) => topicId + at),
        );
        if (memberEpoch !== groupEpoch || own.length !== this.#loads.get(memberId)) return false;
        for (const partition of own) assigned.add(partition);
      }
      return assigned.size === total;
    });
  }

  async describe(): Promise<string> {
    const group = await this.#described();
    const members = group.members.map(
      (member) => `${member.memberId} ${member.rackId} ${member.clientId} ${sortedList(member.subscribedTopicNames)}`,
    );
    return outcome(
      group,
      `${group.groupState} ${group.assignorName} ${group.authorizedOperations} ${sortedList(members)}`,
    );
  }

  loads(): string {
    return sortedList([...this.epochs.keys()].map((memberId) => this.#loads.get(memberId) ?? 0));
  }

  async list(typesFilter: string[] = [], statesFilter: string[] = [], version = 5): Promise<string> {
    const response = await this.#talk.send(apis.listGroups, version, { statesFilter, typesFilter });
    const own = response.groups.filter(({ groupId }) => groupId === this.id);
    return outcome(
      response,
      sortedList(own.map((group) => `${group.groupType} ${group.protocolType} ${group.groupState}`)),
    );
  }

  async remove(): Promise<string> {
    return outcome((await this.#talk.send(apis.deleteGroups, 2, { groupsNames: [this.id] })).results[0]);
  }

  async offsets(topicName?: string, partitions = [0], version = 1): Promise<string> {
    const group = await this.#offsets(topicName, partitions, version);
    const rows = group.topics.flatMap((topic) =>
      topic.partitions.map((row) => {
        const position = outcome(row, `at ${row.startOffset} lag ${row.lag}`);
        return `${topic.topicName}:${row.partitionIndex} ${idOf(topic)} ${position}`;
      }),
    );
    return outcome(group, sortedList(rows));
  }

  async lag(topic: Topic): Promise<string> {
    const row = (await this.#offsets(topic.name, [0], 1)).topics[0]?.partitions[0];
    return outcome(row, String(row?.lag));
  }

  async alterOffsets(topicName: string, offsets: Readonly<Record<number, number>>): Promise<string> {
    const partitions = Object.entries(offsets).map(([index, startOffset]) => ({
      partitionIndex: Number(index),
      startOffset,
    }));
    const response = await this.#talk.send(apis.alterShareGroupOffsets, 0, {
      groupId: this.id,
      topics: [{ topicName, partitions }],
    });
    const rows = response.responses.flatMap((topic) =>
      topic.partitions.map((row) => `${topic.topicName}:${row.partitionIndex} ${idOf(topic)} ${outcome(row)}`),
    );
    return outcome(response, sortedList(rows));
  }

  async deleteOffsets(names: readonly string[]): Promise<string> {
    const topics = names.map((topicName) => ({ topicName }));
    const response = await this.#talk.send(apis.deleteShareGroupOffsets, 0, { groupId: this.id, topics });
    return outcome(
      response,
      sortedList(response.responses.map((topic) => `${topic.topicName} ${outcome(topic, idOf(topic))}`)),
    );
  }

  /** Returns when the broker shows the new value. */
  async set(name: string, value: string | number): Promise<string> {
    const configs = [{ name, configOperation: 0, value: String(value) }];
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName: this.id, configs }];
    const [result] = (await this.#talk.send(apis.incrementalAlterConfigs, 1, { resources, validateOnly: false }))
      .responses;
    if (result?.errorCode !== 0) return outcome(result);
    return this.#talk.until(
      `${name} is set`,
      () => this.config(name),
      (text) => text.startsWith(`${value}, source 8`),
    );
  }

  async config(name: string): Promise<string> {
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName: this.id, configurationKeys: [name] }];
    const request = { resources, includeSynonyms: false, includeDocumentation: false };
    const [result] = (await this.#talk.send(apis.describeConfigs, 4, request)).results;
    return outcome(
      result,
      result?.configs.map((one) => `${one.value}, source ${one.configSource}, type ${one.configType}`).join(),
    );
  }

  async #offsets(topicName: string | undefined, partitions: number[], version: number) {
    const topics = topicName === undefined ? null : [{ topicName, partitions }];
    const { groups } = await this.#talk.send(apis.describeShareGroupOffsets, version, {
      groups: [{ groupId: this.id, topics }],
    });
    return must(groups[0], "group");
  }

  async #described() {
    const { groups } = await this.#talk.send(apis.shareGroupDescribe, 1, {
      groupIds: [this.id],
      includeAuthorizedOperations: true,
    });
    return must(groups[0], "group");
  }
}
