import { errorCode, toError } from "../../../lib/error.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { alterClientQuotas } from "../../protocol/messages/alter-client-quotas.ts";
import { describeClientQuotas } from "../../protocol/messages/describe-client-quotas.ts";
import { entityFromFields, entityToFields, quotaFilterFromFields } from "../../protocol/quota-fields.ts";
import { checkQuotaChanges } from "../../protocol/quotas.ts";
import { changeQuotas, configEntityOf, findQuotas } from "../../znodes/quotas.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { configLogger } from "../changes/configs.ts";

const SUCCESS = { errorCode: ErrorCode.NONE, errorMessage: null };

const CODES: ReadonlyMap<string | undefined, ErrorCode> = new Map([
  ["INVALID_REQUEST", ErrorCode.INVALID_REQUEST],
  ["UNSUPPORTED_VERSION", ErrorCode.UNSUPPORTED_VERSION],
  ["ERR_ZNODE", ErrorCode.UNKNOWN_SERVER_ERROR],
]);

/**
 * DescribeClientQuotas and AlterClientQuotas, versions 0 and 1, on any broker. Both work on ZooKeeper; a change is in
 * force once ZooKeeper has notified the brokers.
 * Source: ZkAdminManager.describeClientQuotas and alterClientQuotas of Kafka 3.8.0.
 */
export function clientQuotaRoutes(zookeeper: Pick<ZooKeeperSession, "run">): Route[] {
  return [
    route(
      describeClientQuotas,
      () => [onCluster("DescribeConfigs")],
      async (request, { pace }) => {
        try {
          const entries = await pace.map(await zookeeper.run(findQuotas(quotaFilterFromFields(request))), (quota) => ({
            entity: entityToFields(quota.entity),
            values: Object.entries(quota.values).map(([key, value]) => ({ key, value })),
          }));
          return { throttleTimeMs: 0, ...SUCCESS, entries };
        } catch (error) {
          return { throttleTimeMs: 0, ...failureOf(error), entries: null };
        }
      },
    ),
    route(
      alterClientQuotas,
      () => [onCluster("AlterConfigs")],
      async (request, context) => {
        const { pace } = context;
        const alter = async ({ entity: fields, ops }: (typeof request.entries)[number]) => {
          pace.spend(fields.length + ops.length);
          try {
            const entity = entityFromFields(fields);
            const changes = new Map(ops.map(({ key, value, remove }) => [key, remove ? null : value]));
            checkQuotaChanges(entity, changes);
            if (!request.validateOnly)
              await zookeeper.run(changeQuotas(entity, changes, configLogger(context, configEntityOf(entity))));
            return { ...SUCCESS, entity: fields };
          } catch (error) {
            return { ...failureOf(error), entity: fields };
          }
        };
        return { throttleTimeMs: 0, entries: await pace.map(request.entries, alter, 1) };
      },
    ),
  ];
}

function failureOf(error: unknown): { readonly errorCode: ErrorCode; readonly errorMessage: string } {
  const code = CODES.get(errorCode(error));
  if (code === undefined) throw error;
  return { errorCode: code, errorMessage: toError(error).message };
}
