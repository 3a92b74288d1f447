/** What needs YAML and zod. This is a bundle of its own, so that programs start without them: load it with import(). */

export { parseDeclared } from "./read.ts";
export { jsonSchema } from "./schema.ts";
export { formatSurvey } from "./write.ts";
