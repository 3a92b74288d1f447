import type { Decoded } from "../../codec/schema.ts";
import type { OperationalCode } from "../../lib/error-codes.ts";
import { OperationalError } from "../../lib/error.ts";
import type { describeClientQuotasRequest } from "./messages/describe-client-quotas.ts";
import {
  ANY_NAME,
  checkCombination,
  ENTITY_PARTS,
  ENTITY_TYPES,
  invalidQuota,
  type EntityPart,
  type QuotaEntity,
  type QuotaFilter,
} from "./quotas.ts";

/** Converts quota entities and filters to and from the fields of their messages. */

interface EntityField {
  readonly entityType: string;
  readonly entityName: string | null;
}

type FilterFields = Decoded<typeof describeClientQuotasRequest>;

const MatchType = { exact: 0, default: 1, any: 2 } as const;

export function entityToFields(entity: QuotaEntity): EntityField[] {
  return ENTITY_PARTS.flatMap((part) => {
    const entityName = entity[part];
    return entityName === undefined ? [] : [{ entityType: ENTITY_TYPES[part], entityName }];
  });
}

export function entityFromFields(fields: readonly EntityField[]): QuotaEntity {
  return byPart(fields, "INVALID_REQUEST", ({ entityName }) => entityName);
}

export function quotaFilterToFields(filter: QuotaFilter): FilterFields {
  const components = ENTITY_PARTS.flatMap((part) => {
    const name = filter[part];
    if (name === undefined) return [];
    const match = typeof name === "string" ? name : null;
    const matchType = match !== null ? MatchType.exact : name === null ? MatchType.default : MatchType.any;
    return [{ entityType: ENTITY_TYPES[part], matchType, match }];
  });
  return { components, strict: filter.strict === true };
}

export function quotaFilterFromFields({ components, strict }: FilterFields): QuotaFilter {
  const filter = byPart(components, "UNSUPPORTED_VERSION", ({ matchType, match }): string | null | typeof ANY_NAME => {
    if (matchType === MatchType.exact && match !== null) return match;
    if (matchType === MatchType.default) return null;
    if (matchType === MatchType.any) return ANY_NAME;
    throw invalidQuota(`match type ${matchType}: expected 0 with a name, 1 for the default or 2 for any`);
  });
  checkCombination(filter);
  return { ...filter, strict };
}

/** Kafka's two APIs report an unknown entity type with different codes. */
function byPart<Field extends { readonly entityType: string }, Value>(
  fields: readonly Field[],
  unknownCode: OperationalCode,
  valueOf: (field: Field) => Value,
): { [Part in EntityPart]?: Value } {
  const values: { [Part in EntityPart]?: Value } = {};
  for (const field of fields) {
    const { entityType } = field;
    const part = ENTITY_PARTS.find((known) => ENTITY_TYPES[known] === entityType);
    if (part === undefined)
      throw new OperationalError(
        entityType === "" ? "INVALID_REQUEST" : unknownCode,
        `entity type "${entityType.slice(0, 100)}": expected user, client-id or ip`,
      );
    if (part in values) throw invalidQuota(`entity type ${entityType} appears more than once`);
    values[part] = valueOf(field);
  }
  return values;
}
