import { z } from "zod";
import { aclsOf, CLUSTER_RESOURCE, planEntries } from "../../../admin/acl-plan.ts";
import { aclsThroughBrokers, listAcls } from "../../../admin/acls.ts";
import { principalOf } from "../../../admin/principals.ts";
import { openingRefusal, surveyOpening } from "../../../admin/rules/openings.ts";
import { refuseSlip } from "../../../admin/rules/slip-texts.ts";
import { aclSlip } from "../../../admin/rules/slips.ts";
import {
  aclHost,
  namesOf,
  OPERATION_CODES,
  PATTERN_TYPE_CODES,
  PERMISSION_CODES,
  RESOURCE_TYPE_CODES,
  SUPPORTED_OPERATIONS,
  WILDCARD,
  type Acl,
} from "../../../kafka/protocol/acls.ts";
import { errorCode, UsageError } from "../../../lib/error.ts";
import { ownRule } from "../../server/input-problems.ts";
import { route, type Routes } from "../../server/route.ts";

const RESOURCES_MAX = 100;
const REMOVALS_MAX = 1000;

const name = z.string().min(1).max(4096);
const resourceType = z.enum(namesOf(RESOURCE_TYPE_CODES));
const patternType = z.enum(namesOf(PATTERN_TYPE_CODES));
const operation = z.enum(namesOf(OPERATION_CODES));
const permission = z.enum(namesOf(PERMISSION_CODES));

const grant = z.object({
  principal: name,
  resources: z
    .array(z.strictObject({ resourceType, name, patternType: patternType.default("Literal") }))
    .min(1)
    .max(RESOURCES_MAX),
  roles: z
    .array(z.enum(["producer", "consumer"]))
    .max(2)
    .default([]),
  operations: z.array(operation).max(operation.options.length).default([]),
  permission: permission.default("Allow"),
  host: z
    .string()
    .refine((text) => text === WILDCARD || z.union([z.ipv4(), z.ipv6()]).safeParse(text).success, ownRule("host"))
    .default(WILDCARD),
});

/** A producer also gets IdempotentWrite: Java's producers are idempotent by default, and need it on Apache 2.7. */
function aclsFor({ roles, operations, ...given }: z.output<typeof grant>): Acl[] {
  const [producer, consumer] = [roles.includes("producer"), roles.includes("consumer")];
  const has = (type: Acl["resourceType"]): boolean => given.resources.some((one) => one.resourceType === type);
  if (roles.length > 0 === operations.length > 0) throw new UsageError("give either roles or operations");
  if (roles.length > 0 && given.permission === "Deny")
    throw new UsageError("a role can only be allowed; deny operations");
  if (roles.length > 0 && !has("Topic")) throw new UsageError("a role needs a topic");
  if (consumer && !has("Group")) throw new UsageError("a consumer needs a group");
  const resources = given.resources.map((one) => (one.resourceType === "Cluster" ? CLUSTER_RESOURCE : one));
  const grantees = { ...given, principals: [principalOf(given.principal)], hosts: [aclHost(given.host)] };
  const access = { operations, producer, consumer, idempotent: producer };
  const acls = planEntries(resources, [grantees], access).flatMap(aclsOf);
  for (const acl of acls) refuseSlip(aclSlip(acl));
  return acls;
}

/** Any text, because the ACLs to remove may have been stored by other tools. */
const stored = z.string().max(32_767);
const storedAcls = z
  .array(
    z.strictObject({ resourceType, name: stored, patternType, principal: stored, host: stored, operation, permission }),
  )
  .min(1)
  .max(REMOVALS_MAX);

export const aclRoutes = {
  "GET /acls": route({
    summary: "The ACLs, or those that apply to a resource or name a principal, and whether there is an authorizer.",
    changes: false,
    input: z.object({ resourceType: resourceType.optional(), name: name.optional(), principal: name.optional() }),
    handle: async (input, { admin }) => {
      const principal = input.principal && principalOf(input.principal);
      const newer = new Set<string>();
      const acls = await listAcls(aclsThroughBrokers(admin.client, newer), [
        { ...input, principal, patternType: "Match" },
      ]).catch((error: unknown) => {
        if (errorCode(error) !== "SECURITY_DISABLED") throw error;
      });
      return {
        hasAuthorizer: acls !== undefined,
        acls: acls ?? [],
        newer: [...newer],
        operations: SUPPORTED_OPERATIONS,
      };
    },
  }),
  "GET /acls/plan": route({
    summary: "The ACLs that `POST /api/acls` would add.",
    changes: false,
    input: grant,
    handle: (input) => ({ acls: aclsFor(input) }),
  }),
  "POST /acls": route({
    summary: "Adds the ACLs that a producer or consumer needs, or allows or denies operations.",
    changes: true,
    input: grant,
    handle: async (input, { admin }) => {
      const acls = aclsFor(input);
      await aclsThroughBrokers(admin.client).add(acls);
      return { acls };
    },
  }),
  "GET /acls/opening": route({
    summary: "The resources that everybody might use after `DELETE /api/acls`, or null if there are none.",
    changes: false,
    input: z.object({ acls: storedAcls }),
    handle: async ({ acls }, { admin }) => ({ opening: (await surveyOpening(admin, acls)) ?? null }),
  }),
  "DELETE /acls": route({
    summary: "Removes exactly these ACLs, and returns those that existed. Opening a resource takes `allowOpen`.",
    changes: true,
    input: z.object({ acls: storedAcls, allowOpen: z.boolean().default(false) }),
    handle: async ({ acls, allowOpen }, { admin }) => {
      const opening = allowOpen ? undefined : await surveyOpening(admin, acls);
      if (opening !== undefined) throw openingRefusal(opening, "allowOpen: true");
      return { acls: await aclsThroughBrokers(admin.client).remove(acls) };
    },
  }),
} satisfies Routes;
