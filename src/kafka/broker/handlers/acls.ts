import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createAcls } from "../../protocol/messages/create-acls.ts";
import { deleteAcls } from "../../protocol/messages/delete-acls.ts";
import { describeAcls } from "../../protocol/messages/describe-acls.ts";

/**
 * DescribeAcls, CreateAcls and DeleteAcls, versions 0 to 3. ACLs are not stored, so all return SECURITY_DISABLED.
 * Source: KafkaApis.handleDescribeAcls, handleCreateAcls, handleDeleteAcls.
 */
export function aclRoutes(): Route[] {
  const disabled = {
    errorCode: ErrorCode.SECURITY_DISABLED,
    errorMessage: "this broker has no authorizer: every client may perform every operation",
  };
  return [
    route(
      describeAcls,
      () => [onCluster("Describe")],
      () => ({ throttleTimeMs: 0, ...disabled, resources: [] }),
    ),
    route(
      createAcls,
      () => [onCluster("Alter")],
      ({ creations }) => ({ throttleTimeMs: 0, results: creations.map(() => disabled) }),
    ),
    route(
      deleteAcls,
      () => [onCluster("Alter")],
      ({ filters }) => ({
        throttleTimeMs: 0,
        filterResults: filters.map(() => ({ ...disabled, matchingAcls: [] })),
      }),
    ),
  ];
}
