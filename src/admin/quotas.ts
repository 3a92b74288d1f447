import type { AdminOutcome } from "../kafka/client/admin/cluster-admin.ts";
import { brokerError, type KafkaClient, type SendOptions } from "../kafka/client/kafka-client.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { alterClientQuotas } from "../kafka/protocol/messages/alter-client-quotas.ts";
import { describeClientQuotas } from "../kafka/protocol/messages/describe-client-quotas.ts";
import { entityFromFields, entityToFields, quotaFilterToFields } from "../kafka/protocol/quota-fields.ts";
import {
  checkCombination,
  checkQuotaChanges,
  ENTITY_PARTS,
  isQuotaKey,
  type Quota,
  type QuotaChanges,
  type QuotaEntity,
  type QuotaFilter,
} from "../kafka/protocol/quotas.ts";
import { errorCode, OperationalError, UsageError } from "../lib/error.ts";
import { parseRate } from "../lib/text/size.ts";

/** Lists and changes client quotas. Invalid input is INVALID_REQUEST; other errors have the broker's error as `code`. */

/** Users come first, then clients, then addresses; a default comes before the names. */
export async function listQuotas(client: KafkaClient, filter: QuotaFilter = {}): Promise<Quota[]> {
  checkCombination(filter);
  const { response } = await onNewestBroker(client, (to, options) =>
    client.send(to, describeClientQuotas, () => quotaFilterToFields(filter), options),
  );
  if (response.errorCode !== ErrorCode.NONE)
    throw brokerError("failed to list quotas", response.errorCode, response.errorMessage);
  return (response.entries ?? [])
    .map(({ entity, values }) => ({
      entity: entityFromFields(entity),
      values: Object.fromEntries(values.filter(({ key }) => isQuotaKey(key)).map(({ key, value }) => [key, value])),
    }))
    .toSorted((a, b) => (sortKey(a.entity) < sortKey(b.entity) ? -1 : 1));
}

function sortKey(entity: QuotaEntity): string {
  return ENTITY_PARTS.map((part) => (entity[part] === undefined ? "1" : `0${entity[part] ?? ""}`)).join("\0");
}

/** The quotas that are set for exactly this entity. */
export async function quotaOf(client: KafkaClient, entity: QuotaEntity): Promise<Quota> {
  return (await listQuotas(client, { ...entity, strict: true }))[0] ?? { entity, values: {} };
}

/** Makes all changes or none, and keeps the entity's other quotas. */
export async function alterQuotas(
  client: KafkaClient,
  entity: QuotaEntity,
  changes: QuotaChanges,
  options: { readonly validateOnly?: boolean } = {},
): Promise<void> {
  const { code, message } = await sendQuotas(client, entity, changes, options);
  if (code !== ErrorCode.NONE) throw brokerError("failed to change quotas", code, message);
}

/** Like `alterQuotas`, but returns the broker's refusal. */
export async function sendQuotas(
  client: KafkaClient,
  entity: QuotaEntity,
  changes: QuotaChanges,
  { validateOnly = false }: { readonly validateOnly?: boolean },
): Promise<AdminOutcome> {
  checkQuotaChanges(entity, changes);
  const ops = [...changes].map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }));
  const request = { entries: [{ entity: entityToFields(entity), ops }], validateOnly };
  const { response } = await onNewestBroker(client, (to, options) =>
    client.send(to, alterClientQuotas, () => request, options),
  );
  const refused = response.entries.find((entry) => entry.errorCode !== ErrorCode.NONE);
  return { code: refused?.errorCode ?? ErrorCode.NONE, message: refused?.errorMessage ?? null };
}

/** Parses a decimal number, as people and Java write it. */
export function parseQuotaValue(key: string, text: string): number {
  if (/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text.trim())) return Number(text);
  throw new OperationalError("INVALID_REQUEST", `${key}=${text}: expected a number`);
}

/** Like `parseQuotaValue`, but a rate of bytes may have a unit. */
export function quotaValue(key: string, text: string): number {
  const isSize = key.endsWith("_byte_rate") && /[a-z]$/i.test(text);
  if (!isSize) return parseQuotaValue(key, text);
  const bytes = parseRate(text);
  if (bytes === undefined) throw new UsageError(`${key}=${text}: expected a number of bytes, such as 1048576 or 10M`);
  return bytes;
}

/** Prefers a broker with version 1 of the API, because Apache Kafka 2.7.1 knows no quotas of addresses. */
function onNewestBroker<T>(
  client: KafkaClient,
  send: (to: number | "any", options: SendOptions) => Promise<T>,
): Promise<T> {
  return client.retry({ again: () => false }, async () => {
    await client.metadata([]);
    for (const id of client.brokerIds) {
      try {
        return await send(id, { versions: { first: 1 } });
      } catch (error) {
        if (errorCode(error) !== "ERR_UNSUPPORTED_VERSION" && !client.isRetriable(error)) throw error;
      }
    }
    return send("any", {});
  });
}
