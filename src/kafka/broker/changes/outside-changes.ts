import type { LogFields, Logger } from "../../../host/log.ts";
import { PROTECTED_MESSAGE } from "../../network/change-log.ts";
import type { Acl } from "../../protocol/acls.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import type { ConfigEntity, EntityConfig } from "../../znodes/config.ts";
import type { ChangeOrigin } from "../../znodes/config-changes.ts";
import type { TopicEvent } from "../../controller/state.ts";
import { configChange } from "./configs.ts";

export const TOPIC_MESSAGES: Readonly<Record<TopicEvent, string>> = {
  created: "Created topic",
  grown: "Added partitions",
  deleted: "Ordered the deletion of a topic",
};

export interface OutsideChangesOptions {
  readonly log: Logger;
  isController(): boolean;
  /** Whether this broker leads the topic's first partition, or undefined if none does. */
  leadsTopic(topic: string): boolean | undefined;
}

/** Logs the changes that reach this broker through ZooKeeper. Every broker sees them, so only one logs each. */
export class OutsideChanges {
  readonly #options: OutsideChangesOptions;
  /** The changes of topics that this broker has written as the controller, and will soon see. */
  readonly #own = new Set<string>();
  /** The former configs of entities whose change was seen before its notification. */
  readonly #unannounced = new Map<string, EntityConfig>();

  constructor(options: OutsideChangesOptions) {
    this.#options = options;
  }

  get isController(): boolean {
    return this.#options.isController();
  }

  /** Runs this broker's own change of a topic. `write` resolves with whether it has made one. */
  async own(event: TopicEvent, topic: string, write: () => Promise<boolean>): Promise<boolean> {
    const key = `${event} ${topic}`;
    const isAdded = this.isController && !this.#own.has(key);
    if (isAdded) this.#own.add(key);
    let isMade = false;
    try {
      return (isMade = await write());
    } finally {
      if (isAdded && !isMade) this.#own.delete(key);
    }
  }

  topicChanged(event: TopicEvent, topic: string, partitions: number): void {
    // A repeated order to delete the former topic of this name has caused no event.
    if (event === "created") this.#own.delete(`deleted ${topic}`);
    if (this.#own.delete(`${event} ${topic}`) || isInternalTopic(topic)) return;
    this.#log(TOPIC_MESSAGES[event], { topic, partitions });
  }

  deletionRefused(topic: string): void {
    this.#log(PROTECTED_MESSAGE, { topic, change: "delete-topic" });
  }

  aclChanged(message: string, acl: Acl): void {
    this.#log(message, { acl });
  }

  configChanged(entity: ConfigEntity, cached: EntityConfig, after: EntityConfig, origin: ChangeOrigin): void {
    const key = `${entity.type}/${entity.name}`;
    const before = this.#unannounced.get(key) ?? cached;
    this.#unannounced.delete(key);
    // The controller does not have the configs of every topic, but a leader has those of its own.
    const leads = entity.type === "topics" ? this.#options.leadsTopic(entity.name) : undefined;
    const change = origin !== "broker" && (leads ?? this.isController) && configChange(entity, before, after);
    if (change === false || change === undefined) return;
    if (origin === "unannounced") this.#unannounced.set(key, before);
    else this.#log(change.message, change.fields);
  }

  #log(message: string, fields: LogFields): void {
    this.#options.log.info(message, { ...fields, via: "ZooKeeper" });
  }
}
