import { consumerGroupKeys } from "./keys/consumer-groups.ts";
import { groupKeys, quotaKeys, transactionKeys } from "./keys/coordinator.ts";
import { laterBrokerKeys } from "./keys/later.ts";
import { fetchKeys, logKeys, metricKeys, replicationKeys } from "./keys/log.ts";
import { saslKeys } from "./keys/sasl.ts";
import { securityKeys } from "./keys/security.ts";
import { serverKeys } from "./keys/server.ts";
import { shareGroupKeys } from "./keys/share-groups.ts";
import { sslKeys } from "./keys/ssl.ts";

/**
 * Every config of a Kafka 2.7.1 broker (core/src/main/scala/kafka/server/KafkaConfig.scala; update modes from
 * DynamicBrokerConfig.scala), and those of later releases that are not among IGNORED_KEYS. docs/reference/config.md is generated
 * from this table.
 */
export const brokerKeys = {
  ...serverKeys,
  ...logKeys,
  ...replicationKeys,
  ...groupKeys,
  ...consumerGroupKeys,
  ...shareGroupKeys,
  ...transactionKeys,
  ...fetchKeys,
  ...metricKeys,
  ...quotaKeys,
  ...sslKeys,
  ...saslKeys,
  ...securityKeys,
  ...laterBrokerKeys,
};

export type BrokerKey = keyof typeof brokerKeys;
