import type { Acl } from "../../kafka/protocol/acls.ts";
import type { QuotaEntity } from "../../kafka/protocol/quotas.ts";
import { errorCode, ignoreOperational } from "../../lib/error.ts";
import { aclsThroughBrokers } from "../acls.ts";
import type { Admin } from "../admin.ts";
import { listQuotas } from "../quotas.ts";
import { aclSlip, quotaSlip, type PlacedSlip } from "./slips.ts";

/** The stored rules that apply to no request. A list is undefined if it could not be read. */
export interface IdleRules {
  readonly acls: readonly { readonly acl: Acl; readonly slip: PlacedSlip }[] | undefined;
  readonly quotas: readonly { readonly entity: QuotaEntity; readonly slip: PlacedSlip }[] | undefined;
}

/** No operational failure rejects it. */
export async function surveyIdleRules({ client }: Admin): Promise<IdleRules> {
  const orNone = (error: unknown): never[] | undefined =>
    errorCode(error) === "SECURITY_DISABLED" ? [] : ignoreOperational(error);
  const [acls, quotas] = await Promise.all([
    aclsThroughBrokers(client).find({}).catch(orNone),
    listQuotas(client).catch(orNone),
  ]);
  return {
    acls: acls?.flatMap((acl) => {
      const slip = aclSlip(acl);
      return slip === undefined ? [] : [{ acl, slip }];
    }),
    quotas: quotas?.flatMap(({ entity }) => {
      const slip = quotaSlip(entity);
      return slip === undefined ? [] : [{ entity, slip }];
    }),
  };
}
