import { isDeepStrictEqual } from "node:util";
import { errorCode, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { changesStandbyMark, MARK_REFUSAL, type AlterOutcome, type BrokerTarget } from "../../config/alter.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { acceptDynamic } from "../../config/dynamic.ts";
import { decodePasswords } from "../../config/stored-passwords.ts";
import { STANDBY_CONFIG } from "../../marks/standby.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { TopicCondition } from "../../protocol/extensions.ts";
import type { ConfigEntity, EntityConfig } from "../../znodes/config.ts";
import { defaultEntity, sanitizeName } from "../../znodes/names.ts";
import { changeConfig } from "../../znodes/operations.ts";
import { readTopicId } from "../../znodes/topic-id.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { BrokerSettings } from "./broker-settings.ts";
import {
  badGroupName,
  notThisBroker,
  ResourceType,
  unsupportedResource,
  type ResourceName,
  type ResourceProblem,
} from "../handlers/config-resources.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { protectionRefusal, refusedKeys } from "../../config/protection.ts";
import { logChange, PROTECTED_MESSAGE, type Changer } from "../../network/change-log.ts";
import { configChange, configLogger } from "../changes/configs.ts";

export interface ConfigAdminOptions {
  readonly brokerId: number;
  readonly metadata: Pick<MetadataCache, "hasTopic">;
  readonly settings: BrokerSettings;
  readonly zookeeper: ZooKeeperSession;
}

/** How a request turns the current config of a topic or broker into the new one. */
export interface ConfigRules {
  /** True if the current config is discarded, in which case it need not be readable. */
  readonly replaces: boolean;
  readonly changer: Changer;
  readonly onlyIf?: TopicCondition | undefined;
  /** Asked only if the request would change a standby's mark. */
  mayMark(): boolean;
  topic(current: EntityConfig): AlterOutcome;
  group(current: EntityConfig, broker: BrokerConfig): AlterOutcome;
  broker(target: BrokerTarget): AlterOutcome;
}

/** The errors by which a check refuses a change. */
const REFUSALS = new Set(["ERR_CONFIG", "ERR_LISTENER", "ERR_JAAS", "ERR_IDENTITY_PROVIDER", "ERR_ENDPOINT_IN_USE"]);
const DONE: ResourceProblem = { errorCode: ErrorCode.NONE, errorMessage: null };

/**
 * Writes config changes to ZooKeeper with a change notification. Every broker, including this one, applies them when it
 * is notified. Unlike in Apache Kafka, a change is based on the znode's current content, so neither of two concurrent
 * changes is lost. Source: kafka/server/AdminManager.scala.
 */
export class ConfigAdmin {
  readonly #options: ConfigAdminOptions;

  constructor(options: ConfigAdminOptions) {
    this.#options = options;
  }

  get brokerId(): number {
    return this.#options.brokerId;
  }

  /** Changes the config of a topic, of a group, of this broker, or (for an empty name) the cluster default. */
  async change(
    { resourceType, resourceName }: ResourceName,
    rules: ConfigRules,
    validateOnly: boolean,
  ): Promise<ResourceProblem> {
    const { brokerId, metadata } = this.#options;
    const write = (entity: ConfigEntity, decide: (current: EntityConfig) => AlterOutcome): Promise<ResourceProblem> =>
      this.#write(entity, rules, validateOnly, (current) => decide(rules.replaces ? new Map() : current()));
    if (resourceType === ResourceType.topic) {
      if (!metadata.hasTopic(resourceName))
        return {
          errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
          errorMessage: `topic ${resourceName} does not exist`,
        };
      // The metadata may still have an earlier topic of this name.
      const expectedId = rules.onlyIf?.topicId;
      if (expectedId !== undefined && (await this.#options.zookeeper.run(readTopicId(resourceName))) !== expectedId)
        return { errorCode: ErrorCode.INVALID_UPDATE_VERSION, errorMessage: `topic ${resourceName} has another ID` };
      return this.#write({ type: "topics", name: resourceName }, rules, validateOnly, (current) =>
        decideTopic(
          resourceName,
          rules,
          this.#options.settings.config,
          rules.replaces ? emptyIfUnreadable(current) : current(),
          validateOnly,
        ),
      );
    }
    if (resourceType === ResourceType.group)
      return (
        badGroupName(resourceName) ??
        write({ type: "groups", name: sanitizeName(resourceName) }, (current) =>
          rules.group(current, this.#options.settings.config),
        )
      );
    if (resourceType !== ResourceType.broker) return unsupportedResource(resourceType);
    if (resourceName === "")
      return write({ type: "brokers", name: defaultEntity }, (current) =>
        rules.broker(this.#target("cluster default", current)),
      );
    return notThisBroker(resourceName, brokerId) ?? this.#changeOwn(rules, validateOnly);
  }

  /** Key stores and ports are first checked by opening them, which can't happen in the midst of a write. */
  async #changeOwn(rules: ConfigRules, validateOnly: boolean): Promise<ResourceProblem> {
    const { brokerId, settings } = this.#options;
    let checked: EntityConfig | undefined;
    try {
      for (;;) {
        const pending: (() => Promise<void>)[] = [];
        const problem = await this.#write(
          { type: "brokers", name: String(brokerId) },
          rules,
          validateOnly,
          (current) => {
            const target = this.#target("broker", rules.replaces ? new Map() : current());
            const outcome = rules.broker(target);
            if (outcome.kind === "refused") return outcome;
            const stored = settings.encoded(outcome.settings);
            const before = rules.replaces ? settings.layers.perBroker : target.layers.perBroker;
            const check = settings.checkOf(before, outcome.settings);
            if (check === undefined || isDeepStrictEqual(checked, outcome.settings))
              return { kind: "settings", settings: stored };
            checked = outcome.settings;
            pending.push(check);
            return undefined;
          },
        );
        if (pending[0] === undefined) return problem;
        await pending[0]();
      }
    } catch (error) {
      if (!(error instanceof OperationalError) || !REFUSALS.has(error.code)) throw error;
      return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: error.message };
    }
  }

  #target(scope: BrokerTarget["scope"], current: EntityConfig): BrokerTarget {
    const { layers, config } = this.#options.settings;
    const { accepted } = acceptDynamic(decodePasswords(current, config).settings, scope);
    return {
      scope,
      config,
      layers: scope === "broker" ? { ...layers, perBroker: accepted } : { ...layers, clusterDefault: accepted },
    };
  }

  async #write(
    entity: ConfigEntity,
    { changer }: ConfigRules,
    validateOnly: boolean,
    decide: (current: () => EntityConfig) => AlterOutcome | undefined,
  ): Promise<ResourceProblem> {
    let problem = DONE;
    const log = configLogger(changer, entity);
    // A password is encrypted anew with each change, so only its plain text shows whether it has changed.
    const plain = (config: EntityConfig): EntityConfig =>
      entity.type === "brokers" ? decodePasswords(config, this.#options.settings.config).settings : config;
    const change = changeConfig(
      entity,
      (current) => {
        const outcome = decide(current);
        problem = outcome?.kind === "refused" ? { errorCode: outcome.code, errorMessage: outcome.message } : DONE;
        return outcome?.kind !== "settings" || validateOnly ? undefined : outcome.settings;
      },
      (before, after) => log(plain(before), plain(after)),
    );
    try {
      await this.#options.zookeeper.run(change);
    } catch (error) {
      if (errorCode(error) !== "ERR_ZNODE") throw error;
      return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: toError(error).message };
    }
    return problem;
  }
}

function decideTopic(
  topic: string,
  rules: ConfigRules,
  broker: BrokerConfig,
  current: EntityConfig,
  validateOnly: boolean,
): AlterOutcome {
  const outcome = rules.topic(current);
  if (outcome.kind === "refused") return outcome;
  if (rules.onlyIf !== undefined) {
    const [present, next] = [current, outcome.settings].map((configs) => configs.get(STANDBY_CONFIG) ?? "");
    // A request whose response was lost is sent again, and then finds its own result.
    if (present !== rules.onlyIf.mark && present !== next)
      return {
        kind: "refused",
        code: ErrorCode.INVALID_UPDATE_VERSION,
        message: `topic ${topic} has another ${STANDBY_CONFIG}`,
      };
  }
  if (changesStandbyMark(current, outcome.settings) && !rules.mayMark())
    return { kind: "refused", code: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, message: MARK_REFUSAL };
  const keys = broker.topicProtectionEnable ? refusedKeys(broker.topicDefaults, current, outcome.settings) : [];
  if (keys.length === 0) return outcome;
  if (!validateOnly) {
    const { fields } = configChange({ type: "topics", name: topic }, current, outcome.settings) ?? {};
    logChange(rules.changer, PROTECTED_MESSAGE, { topic, change: "configs", ...fields });
  }
  const message = protectionRefusal(topic, `${keys.join(" and ")} can't be changed to keep less`);
  return { kind: "refused", code: ErrorCode.POLICY_VIOLATION, message };
}

function emptyIfUnreadable(read: () => EntityConfig): EntityConfig {
  try {
    return read();
  } catch (error) {
    if (!isOperational(error)) throw error;
    return new Map();
  }
}
