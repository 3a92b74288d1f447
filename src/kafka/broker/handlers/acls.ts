import { errorCode, toError } from "../../../lib/error.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { aclFromFields, aclToFields, filterFromFields, type AclFields } from "../../protocol/acl-fields.ts";
import { aclOf, PATTERN_TYPE_CODES, RESOURCE_TYPE_CODES } from "../../protocol/acls.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createAcls } from "../../protocol/messages/create-acls.ts";
import { deleteAcls } from "../../protocol/messages/delete-acls.ts";
import { describeAcls } from "../../protocol/messages/describe-acls.ts";
import type { PatternAcls } from "../../security/acl/acl-index.ts";
import type { AclStore } from "../../security/acl/acl-store.ts";
import { namesResource } from "../../znodes/acl-operations.ts";

interface Outcome {
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

const ACLS_AT_ONCE = 250;
/** A filter that names no resource is compared with every ACL. */
const WIDE_FILTERS_AT_ONCE = 25;

const DISABLED: Outcome = {
  errorCode: ErrorCode.SECURITY_DISABLED,
  errorMessage: "this broker has no authorizer: every client may perform every operation",
};

/**
 * DescribeAcls, CreateAcls and DeleteAcls, versions 0 to 3, on any broker. A change is in force on this broker when it
 * responds, and on the others once ZooKeeper has notified them. Version 0 sees only literal patterns.
 * Source: KafkaApis.handleDescribeAcls, handleCreateAcls, handleDeleteAcls.
 */
export function aclRoutes(store?: AclStore): Route[] {
  return [
    route(
      describeAcls,
      () => [onCluster("Describe")],
      async (request, { pace }) => {
        if (store === undefined) return { throttleTimeMs: 0, ...DISABLED, resources: [] };
        const filter = parsed(filterFromFields, request);
        if (filter instanceof Error) return { throttleTimeMs: 0, ...outcomeOf(filter), resources: [] };
        const resources = await pace.map(await pace.run(store.find(filter)), (found) => {
          pace.spend(found.entries.length);
          return new DescribedResource(found);
        });
        return { throttleTimeMs: 0, ...outcomeOf(undefined), resources };
      },
    ),
    route(
      createAcls,
      () => [onCluster("Alter")],
      async ({ creations }, context) => {
        const { pace } = context;
        if (store === undefined) return { throttleTimeMs: 0, results: await pace.map(creations, () => DISABLED) };
        const results = await pace.inBatches(creations, ACLS_AT_ONCE, async (batch) => {
          const acls = batch.map((one) => parsed(aclFromFields, { ...one, patternType: one.resourcePatternType }));
          return (await forValid(acls, (valid) => store.add(valid, context))).map(outcomeOf);
        });
        return { throttleTimeMs: 0, results };
      },
    ),
    route(
      deleteAcls,
      () => [onCluster("Alter")],
      async ({ filters }, context) => {
        const { pace } = context;
        if (store === undefined)
          return { throttleTimeMs: 0, filterResults: filters.map(() => ({ ...DISABLED, matchingAcls: [] })) };
        const all = await pace.map(filters, (filter) => parsed(filterFromFields, filter));
        const areNarrow = all.every((filter) => filter instanceof Error || namesResource(filter));
        const removed = await pace.inBatches(all, areNarrow ? ACLS_AT_ONCE : WIDE_FILTERS_AT_ONCE, (batch) =>
          forValid(batch, (valid) => store.remove(valid, pace, context)),
        );
        const filterResults = await pace.map(removed, async (result) => {
          const { deleted, error } = result instanceof Error ? { deleted: [], error: result } : result;
          const matchingAcls = await pace.map(deleted, (acl) => ({ ...outcomeOf(undefined), ...aclToFields(acl) }));
          return { ...outcomeOf(error), matchingAcls };
        });
        return { throttleTimeMs: 0, filterResults };
      },
    ),
  ];
}

/** Its ACLs are converted while the response is encoded, because a second copy of all ACLs may not fit in memory. */
class DescribedResource {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly patternType: number;
  readonly #found: PatternAcls;

  constructor(found: PatternAcls) {
    this.resourceType = RESOURCE_TYPE_CODES[found.pattern.resourceType];
    this.resourceName = found.pattern.name;
    this.patternType = PATTERN_TYPE_CODES[found.pattern.patternType];
    this.#found = found;
  }

  get acls(): AclFields[] {
    const { pattern, entries } = this.#found;
    return entries.map((entry) => aclToFields(aclOf(pattern, entry)));
  }
}

function parsed<Fields, T>(parse: (fields: Fields) => T, fields: Fields): T | Error {
  try {
    return parse(fields);
  } catch (error) {
    if (errorCode(error) !== "ERR_ACL") throw error;
    return toError(error);
  }
}

/** Returns `items` with each one that is not an error replaced by its result. */
async function forValid<T, R>(
  items: readonly (T | Error)[],
  run: (valid: T[]) => Promise<readonly R[]>,
): Promise<(R | Error)[]> {
  const valid = items.filter((item): item is T => !(item instanceof Error));
  const results = valid.length === 0 ? [] : await run(valid);
  let next = 0;
  return items.map((item) => (item instanceof Error ? item : (results[next++] as R)));
}

function outcomeOf(error: Error | undefined): Outcome {
  if (error === undefined) return { errorCode: ErrorCode.NONE, errorMessage: null };
  if (errorCode(error) === "POLICY_VIOLATION")
    return { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: error.message };
  return {
    errorCode: errorCode(error) === "ERR_ACL" ? ErrorCode.INVALID_REQUEST : ErrorCode.UNKNOWN_SERVER_ERROR,
    errorMessage: error.message,
  };
}
