import { z } from "zod";
import { SCHEMA_LIMITS, SCHEMA_TYPES } from "../../schemas/types.ts";
import { NO_INPUT, route, type Routes } from "../server/route.ts";
import { registryClient } from "../views/schemas.ts";

const subject = z.string().min(1).max(1000);
const version = z.int32().min(1);
const candidate = z.object({
  subject,
  schemaType: z.enum(SCHEMA_TYPES),
  schema: z.string().max(SCHEMA_LIMITS.bytes),
  references: z
    .array(z.object({ name: z.string().min(1), subject, version }))
    .max(SCHEMA_LIMITS.dependencies)
    .default([]),
});

export const subjectRoutes = {
  "GET /subjects": route({
    changes: false,
    summary: "The subjects of the schema registry.",
    input: NO_INPUT,
    handle: async (_input, context) => ({ subjects: await registryClient(context).subjects() }),
  }),
  "GET /subject": route({
    changes: false,
    summary: "One version of a subject, by default the latest, with the subject's versions and compatibility level.",
    input: z.object({ subject, version: version.optional() }),
    handle: async (input, context) => {
      const client = registryClient(context);
      const [schema, versions, compatibility] = await Promise.all([
        client.version(input.subject, input.version ?? "latest"),
        client.versions(input.subject),
        client.level(input.subject),
      ]);
      return { ...schema, versions, compatibility };
    },
  }),
  "POST /subject/check": route({
    changes: false,
    summary: "Why a schema may not be registered under a subject. `reasons` is empty if it may.",
    input: candidate,
    handle: async ({ subject: name, ...schema }, context) => ({
      reasons: await registryClient(context).check(name, schema),
    }),
  }),
  "POST /subject/versions": route({
    changes: true,
    summary: "Registers a schema under a subject, and returns its id.",
    input: candidate,
    handle: async ({ subject: name, ...schema }, context) => ({
      id: await registryClient(context).register(name, schema),
    }),
  }),
} satisfies Routes;
