import { z } from "zod";
import { COMPATIBILITY_LEVELS, SCHEMA_LIMITS, SCHEMA_TYPES } from "../../schemas/types.ts";
import { NO_INPUT, route, type Routes } from "../server/route.ts";
import { registryClient } from "../views/schemas.ts";

const subject = z.string().min(1).max(1000);
const version = z.int32().min(1);
const deletion = z.object({ subject, permanent: z.boolean().default(false) });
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
    summary:
      "Registers a schema under a subject, and returns its id. `existingVersion` is set if the subject had it already.",
    input: candidate,
    handle: async ({ subject: name, ...schema }, context) => {
      const client = registryClient(context);
      const existing = await client.versionWith(name, schema);
      return { id: await client.register(name, schema), existingVersion: existing?.version };
    },
  }),
  "DELETE /subject": route({
    changes: true,
    summary: "Deletes a subject, and returns its versions. Its records can still be decoded unless `permanent` is set.",
    input: deletion,
    handle: async (input, context) => ({
      versions: await registryClient(context).deleteSubject(input.subject, { permanent: input.permanent }),
    }),
  }),
  "DELETE /subject/versions/:version": route({
    changes: true,
    summary: "Deletes one version of a subject. Its records can still be decoded unless `permanent` is set.",
    input: deletion.extend({ version }),
    handle: async ({ permanent, ...input }, context) => ({
      version: await registryClient(context).deleteVersion(input.subject, input.version, { permanent }),
    }),
  }),
  "GET /compatibility": route({
    changes: false,
    summary: "A subject's compatibility level, and whether it is inherited. Without a subject, the registry's level.",
    input: z.object({ subject: subject.optional() }),
    handle: async ({ subject: name }, context) => {
      const client = registryClient(context);
      const own = await (name === undefined ? client.level() : client.ownLevel(name));
      return { level: own ?? (await client.level(name)), inherited: own === undefined };
    },
  }),
  "PUT /compatibility": route({
    changes: true,
    summary: "Sets the level of a subject, or else of the registry. A level of null restores the default.",
    input: z.object({ subject: subject.optional(), level: z.enum(COMPATIBILITY_LEVELS).nullable() }),
    handle: async ({ subject: name, level }, context) => {
      const client = registryClient(context);
      await (level === null ? client.unsetLevel(name) : client.setLevel(name, level));
      return {};
    },
  }),
} satisfies Routes;
