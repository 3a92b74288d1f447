import { z } from "zod";
import { alterQuotas, listQuotas } from "../../../admin/quotas.ts";
import { refuseSlip } from "../../../admin/rules/slip-texts.ts";
import { quotaSlip } from "../../../admin/rules/slips.ts";
import { QUOTA_KEYS, quotaKeysOf } from "../../../kafka/protocol/quotas.ts";
import { NO_INPUT, route, type Routes } from "../../server/route.ts";

const name = z.string().max(1024).nullable().exactOptional();
const entity = z.strictObject({ user: name, clientId: name, ip: name });

export const quotaRoutes = {
  "GET /quotas": route({
    summary: "The quotas. An entity has `user`, `clientId` or both, or `ip`; null is the default.",
    changes: false,
    input: NO_INPUT,
    handle: async (_input, { admin }) => ({ quotas: await listQuotas(admin.client) }),
  }),
  "PATCH /quotas": route({
    summary: "Sets some quotas of an entity, and removes those whose value is null.",
    changes: true,
    input: z.object({ entity, values: z.partialRecord(z.enum(QUOTA_KEYS), z.number().nullable()) }),
    handle: (input, { admin }) => {
      if (Object.values(input.values).some((value) => value !== null)) refuseSlip(quotaSlip(input.entity));
      return alterQuotas(admin.client, input.entity, new Map(Object.entries(input.values)));
    },
  }),
  "DELETE /quotas": route({
    summary: "Removes all quotas of an entity.",
    changes: true,
    input: z.object({ entity }),
    handle: (input, { admin }) =>
      alterQuotas(admin.client, input.entity, new Map(quotaKeysOf(input.entity).map((key) => [key, null]))),
  }),
} satisfies Routes;
