import type { HonoRequest } from "hono";
import { BUILD } from "../../lib/build.ts";
import { SCHEMA_TYPES } from "../../schemas/types.ts";
import { hasInlineTags } from "../core/annotations.ts";
import { contextOf, qualified } from "../core/contexts.ts";
import { deleteContext, deleteSubject, deleteVersion } from "../core/deletion.ts";
import { ApiError } from "../core/errors.ts";
import { guidOf } from "../core/guid.ts";
import type { Version } from "../core/model.ts";
import {
  findId,
  latestWithProperties,
  listSchemas,
  listSubjects,
  referringIds,
  requireGuid,
  requireId,
  requireVersionInAnyContext,
  requireVersions,
  usesOf,
  usesOfGuid,
} from "../core/queries.ts";
import { contentJson } from "../core/records.ts";
import { deleteConfig, deleteMode, getConfig, getMode, setConfig, setMode } from "../core/settings.ts";
import type { RegistryState } from "../core/state.ts";
import type { Registry, Submission } from "../registry.ts";
import { configOf, guidIn, idOf, modeOf, submissionOf, versionOf } from "./input.ts";
import {
  checkParameters,
  context,
  flag,
  format,
  idScope,
  namesScope,
  page,
  param,
  prefix,
  qualifiesReferences,
  scope,
  subject,
  visibility,
} from "./parameters.ts";

/** Confluent's REST API. A handler's result is sent as JSON, except for a string, which is sent as it is. */
export interface Route {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly path: string;
  /** Whether it needs the permission to write. */
  readonly writes: boolean;
  readonly handle: (request: HonoRequest, body: unknown) => unknown;
}

/** For lists of whole schemas. */
const PAGE_MAX = 1000;

function submission(request: HonoRequest, body: unknown): Submission {
  // As in Confluent's registry, `false` leaves it to the config: clients always send the parameter.
  return submissionOf(subject(request), body, flag(request, "normalize") || undefined);
}

function target(state: RegistryState, request: HonoRequest): string {
  return state.dealiased(subject(request));
}

function named(state: RegistryState, request: HonoRequest): Version {
  const name = versionOf(param(request, "version"));
  return requireVersionInAnyContext(state, target(state, request), name, visibility(request));
}

function withId(state: RegistryState, request: HonoRequest): Version {
  return requireId(state, idOf(param(request, "id")), idScope(request));
}

/** `text` is the schema in the format that the request names. */
function schemaJson(request: HonoRequest, { subject: owner, content }: Version, text: string): object {
  if (request.method === "GET" && request.query("findTags") && hasInlineTags(content))
    throw new ApiError(
      "badRequest",
      "The parameter findTags is not supported, and this schema has tags: leave it out.",
    );
  const references = qualifiesReferences(request)
    ? content.references.map((one) => qualified(owner, one))
    : content.references;
  return { guid: guidOf(content), ...contentJson({ ...content, references, text }) };
}

function versionJson(request: HonoRequest, one: Version, text: string): object {
  const { version, id, deleted } = one;
  return { subject: one.subject, version, id, ...schemaJson(request, one, text), deleted: deleted || undefined };
}

export function routesOf(registry: Registry, clusterId: string | null): Route[] {
  const { store } = registry;
  const route =
    (method: Route["method"], writes: boolean) =>
    (path: string, handle: Route["handle"]): Route => ({
      method,
      path,
      writes,
      handle: (request, body) => {
        checkParameters(request);
        return handle(request, body);
      },
    });
  const [get, ask, post, put, remove] = [
    route("GET", false),
    route("POST", false),
    route("POST", true),
    route("PUT", true),
    route("DELETE", true),
  ];
  const query = (path: string, run: (state: RegistryState, request: HonoRequest) => unknown): Route =>
    get(path, (request) => store.read((state) => run(state, request)));

  const textOf = (request: HonoRequest, version: Version): Promise<string> =>
    registry.formatted(version, format(request));
  const shown = async (request: HonoRequest, version: Version): Promise<object> =>
    versionJson(request, version, await textOf(request, version));
  /** An id never changes its schema, so a known one needs no request to the cluster. */
  const byId = (path: string, show: (request: HonoRequest, version: Version, text: string) => unknown): Route =>
    get(path, (request) => {
      const known = findId(store.state, idOf(param(request, "id")), idScope(request));
      if (known !== undefined && format(request) === undefined && !flag(request, "fetchMaxId"))
        return show(request, known, known.content.text);
      return store.read(async (state) => {
        const found = withId(state, request);
        return show(request, found, await textOf(request, found));
      });
    });
  const verdict = async (request: HonoRequest, body: unknown): Promise<object> => {
    const name = request.param("version");
    const messages = await registry.check(submission(request, body), name === undefined ? name : versionOf(name));
    return { is_compatible: messages.length === 0, messages: flag(request, "verbose") ? messages : undefined };
  };

  const routes = [
    byId("/schemas/ids/:id", (request, version, text) => ({
      // Java resolves the references in this subject's context.
      ...(namesScope(request) && { subject: version.subject, version: version.version }),
      ...schemaJson(request, version, text),
      maxId: flag(request, "fetchMaxId") ? store.state.maxId(contextOf(version.subject)) : undefined,
    })),
    byId("/schemas/ids/:id/schema", (_request, _version, text) => text),
    query("/schemas/ids/:id/subjects", (state, request) => {
      const uses = usesOf(state, withId(state, request), visibility(request));
      return page(request, [...new Set(uses.map((use) => use.subject))]);
    }),
    query("/schemas/ids/:id/versions", (state, request) =>
      page(request, usesOf(state, withId(state, request), visibility(request))).map((use) => ({
        subject: use.subject,
        version: use.version,
      })),
    ),
    query("/schemas/guids/:guid", async (state, request) => {
      const found = requireGuid(state, guidIn(param(request, "guid")));
      return schemaJson(request, found, await textOf(request, found));
    }),
    query("/schemas/guids/:guid/ids", (state, request) =>
      usesOfGuid(state, guidIn(param(request, "guid"))).map((use) => ({
        context: contextOf(use.subject),
        id: use.id,
      })),
    ),
    get("/schemas/types", () => SCHEMA_TYPES),
    query("/schemas", (state, request) => {
      const listed = listSchemas(state, {
        prefix: prefix(request, ""),
        visibility: visibility(request),
        isLatestOnly: flag(request, "latestOnly"),
        hasAliases: flag(request, "aliases"),
        ruleType: request.query("ruleType") || undefined,
      });
      return page(request, listed, PAGE_MAX).map(({ version, aliases }) => ({
        ...versionJson(request, version, version.content.text),
        aliases,
      }));
    }),

    query("/subjects", (state, request) =>
      page(request, listSubjects(state, prefix(request, ":*:"), visibility(request))),
    ),
    ask("/subjects/:subject", async (request, body) =>
      shown(request, await registry.lookUp(submission(request, body), visibility(request))),
    ),
    remove("/subjects/:subject", (request) =>
      store.write((state) => deleteSubject(state, target(state, request), flag(request, "permanent"))),
    ),
    query("/subjects/:subject/metadata", (state, request) => {
      const values = request.queries("value") ?? [];
      const wanted = (request.queries("key") ?? []).map((key, at) => [key, values[at] ?? ""] as const);
      const versions = requireVersions(state, target(state, request), visibility(request));
      return shown(request, latestWithProperties(versions, wanted));
    }),
    query("/subjects/:subject/versions", (state, request) => {
      const isSigned = flag(request, "deletedAsNegative");
      const versions = requireVersions(state, target(state, request), isSigned ? "all" : visibility(request));
      return page(request, versions).map(({ version, deleted }) => (isSigned && deleted ? -version : version));
    }),
    post("/subjects/:subject/versions", async (request, body) => {
      const added = await registry.register(submission(request, body));
      return { id: added.id, version: added.version, ...schemaJson(request, added, await textOf(request, added)) };
    }),
    query("/subjects/:subject/versions/:version", (state, request) => shown(request, named(state, request))),
    query("/subjects/:subject/versions/:version/schema", (state, request) => textOf(request, named(state, request))),
    query("/subjects/:subject/versions/:version/referencedby", (state, request) =>
      page(request, referringIds(state, named(state, request), visibility(request))),
    ),
    remove("/subjects/:subject/versions/:version", (request) =>
      store.write((state) =>
        deleteVersion(state, target(state, request), versionOf(param(request, "version")), flag(request, "permanent")),
      ),
    ),

    ask("/compatibility/subjects/:subject/versions", verdict),
    ask("/compatibility/subjects/:subject/versions/:version", verdict),

    query("/config/:subject?", (state, request) => getConfig(state, scope(request), flag(request, "defaultToGlobal"))),
    put("/config/:subject?", async (request, body) => {
      const update = configOf(body);
      await store.write((state) => setConfig(state, scope(request), update));
      const { compatibilityLevel: compatibility, ...others } = update;
      return Object.fromEntries(Object.entries({ compatibility, ...others }).filter(([, value]) => value !== null));
    }),
    remove("/config/:subject?", (request) => store.write((state) => deleteConfig(state, scope(request)))),

    query("/mode/:subject?", (state, request) => ({
      mode: getMode(state, scope(request), flag(request, "defaultToGlobal")),
    })),
    put("/mode/:subject?", async (request, body) => ({
      mode: await store.write((state) => setMode(state, scope(request), modeOf(body), flag(request, "force"))),
    })),
    remove("/mode/:subject?", async (request) => ({
      mode: await store.write((state) => deleteMode(state, scope(request), flag(request, "recursive"))),
    })),

    query("/contexts", (state, request) => {
      const start = request.query("contextPrefix") ?? "";
      return page(
        request,
        state.contexts().filter((name) => name.startsWith(start)),
      );
    }),
    get("/v1/metadata/id", () => ({ scope: { path: [], clusters: { "kafka-cluster": clusterId } }, id: "" })),
    get("/v1/metadata/version", () => ({ version: BUILD.version, commitId: BUILD.build })),
  ];
  return [
    ...routes,
    ...routes.map((one) => ({ ...one, path: `/contexts/:context${one.path}` })),
    remove("/contexts/:context", (request) => store.write((state) => deleteContext(state, context(request)))),
    get("/", () => ({})),
  ];
}
