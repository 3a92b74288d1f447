import { expect, test } from "vitest";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createAcls } from "../../protocol/messages/create-acls.ts";
import { deleteAcls } from "../../protocol/messages/delete-acls.ts";
import { describeAcls } from "../../protocol/messages/describe-acls.ts";
import { Served } from "../testing/served.ts";
import { aclRoutes } from "./acls.ts";

test.each([0, 1, 2, 3])("version %i: returns SECURITY_DISABLED for each ACL or filter", async (version) => {
  const served = await Served.start(aclRoutes());
  const told = { errorCode: ErrorCode.SECURITY_DISABLED };
  const filter = {
    resourceTypeFilter: 1,
    resourceNameFilter: null,
    principalFilter: null,
    hostFilter: null,
    operation: 1,
    permissionType: 1,
  };
  const creation = {
    resourceType: 2,
    resourceName: "t",
    principal: "User:a",
    host: "*",
    operation: 3,
    permissionType: 3,
  };
  expect(await served.send(describeAcls, version, filter)).toMatchObject({ ...told, resources: [] });
  expect(await served.send(createAcls, version, { creations: [creation, creation] })).toMatchObject({
    results: [told, told],
  });
  expect(await served.send(deleteAcls, version, { filters: [filter] })).toMatchObject({
    filterResults: [{ ...told, matchingAcls: [] }],
  });
});
