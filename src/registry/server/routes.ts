import type { HonoRequest } from "hono";
import { BUILD } from "../../lib/build.ts";
import { SCHEMA_TYPES } from "../../schemas/types.ts";
import { deleteSubject, deleteVersion } from "../core/deletion.ts";
import type { Content, Scope, Version } from "../core/model.ts";
import {
  latestWithProperties,
  listSubjects,
  referringIds,
  requireContent,
  requireVersion,
  requireVersions,
  usesOf,
  visible,
  type Visibility,
} from "../core/queries.ts";
import { contentJson, versionJson } from "../core/records.ts";
import { deleteConfig, deleteMode, getConfig, getMode, setConfig, setMode } from "../core/settings.ts";
import type { RegistryState } from "../core/state.ts";
import type { Registry, Submission } from "../registry.ts";
import { configOf, countOf, flagOf, idOf, modeOf, subjectOf, submissionOf, versionOf } from "./input.ts";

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

const param = (request: HonoRequest, name: string): string => request.param(name) ?? "";
const flag = (request: HonoRequest, name: string): boolean => flagOf(name, request.query(name)) ?? false;
const subject = (request: HonoRequest): string => subjectOf(param(request, "subject"));
const scope = (request: HonoRequest): Scope =>
  ["", "__GLOBAL"].includes(param(request, "subject")) ? null : subject(request);

function visibility(request: HonoRequest): Visibility {
  return flag(request, "deletedOnly") ? "deleted" : flag(request, "deleted") ? "all" : "live";
}

/** `:*:` stands for all contexts. */
function prefix(request: HonoRequest): string {
  return request.query("subjectPrefix")?.replace(/^:[.*]:/, "") ?? "";
}

function page<T>(request: HonoRequest, items: readonly T[], sizeMax = Infinity): T[] {
  const offset = countOf("offset", request.query("offset")) ?? 0;
  return items.slice(offset, offset + Math.min(countOf("limit", request.query("limit")) || sizeMax, sizeMax));
}

function submission(request: HonoRequest, body: unknown): Submission {
  // As in Confluent's registry, `false` leaves it to the config: clients always send the parameter.
  return submissionOf(subject(request), body, flag(request, "normalize") || undefined);
}

function named(state: RegistryState, request: HonoRequest): Version {
  return requireVersion(state, subject(request), versionOf(param(request, "version")), visibility(request));
}

export function routesOf(registry: Registry, clusterId: string | null): Route[] {
  const { store } = registry;
  const route =
    (method: Route["method"], writes: boolean) =>
    (path: string, handle: Route["handle"]): Route => ({ method, path, writes, handle });
  const [get, ask, post, put, remove] = [
    route("GET", false),
    route("POST", false),
    route("POST", true),
    route("PUT", true),
    route("DELETE", true),
  ];
  const query = (path: string, run: (state: RegistryState, request: HonoRequest) => unknown): Route =>
    get(path, (request) => store.read((state) => run(state, request)));

  const isSerialized = (request: HonoRequest): boolean => request.query("format")?.toLowerCase() === "serialized";
  const formatted = async (request: HonoRequest, content: Content): Promise<Content> =>
    isSerialized(request) ? registry.serialized(content) : content;
  const shown = async (request: HonoRequest, version: Version): Promise<object> => ({
    ...versionJson({ ...version, content: await formatted(request, version.content) }),
    deleted: version.deleted || undefined,
  });
  /** An id never changes its schema, so a known one needs no request to the cluster. */
  const byId = (path: string, show: (content: Content) => unknown): Route =>
    get(path, (request) => {
      const id = idOf(param(request, "id"));
      const [known] = store.state.withId(id);
      if (known !== undefined && !isSerialized(request)) return show(known.content);
      return store.read((state) => formatted(request, requireContent(state, id))).then(show);
    });
  const verdict = async (request: HonoRequest, body: unknown): Promise<object> => {
    const name = request.param("version");
    const messages = await registry.check(submission(request, body), name === undefined ? name : versionOf(name));
    return { is_compatible: messages.length === 0, messages: flag(request, "verbose") ? messages : undefined };
  };

  return [
    byId("/schemas/ids/:id", contentJson),
    byId("/schemas/ids/:id/schema", ({ text }) => text),
    query("/schemas/ids/:id/subjects", (state, request) => {
      const uses = usesOf(state, idOf(param(request, "id")), visibility(request));
      return page(request, [...new Set(uses.map((use) => use.subject))]);
    }),
    query("/schemas/ids/:id/versions", (state, request) =>
      page(request, usesOf(state, idOf(param(request, "id")), visibility(request))).map((use) => ({
        subject: use.subject,
        version: use.version,
      })),
    ),
    get("/schemas/types", () => SCHEMA_TYPES),
    query("/schemas", (state, request) => {
      const [seen, from] = [visibility(request), flag(request, "latestOnly") ? -1 : 0];
      const versions = listSubjects(state, prefix(request), "all").flatMap((name) =>
        visible(state.versions(name), seen).slice(from),
      );
      return page(request, versions, PAGE_MAX).map((one) => ({
        ...versionJson(one),
        deleted: one.deleted || undefined,
      }));
    }),

    query("/subjects", (state, request) => page(request, listSubjects(state, prefix(request), visibility(request)))),
    ask("/subjects/:subject", async (request, body) =>
      shown(request, await registry.lookUp(submission(request, body), visibility(request))),
    ),
    remove("/subjects/:subject", (request) =>
      store.write((state) => deleteSubject(state, subject(request), flag(request, "permanent"))),
    ),
    query("/subjects/:subject/metadata", (state, request) => {
      const values = request.queries("value") ?? [];
      const wanted = (request.queries("key") ?? []).map((key, at) => [key, values[at] ?? ""] as const);
      return shown(
        request,
        latestWithProperties(requireVersions(state, subject(request), visibility(request)), wanted),
      );
    }),
    query("/subjects/:subject/versions", (state, request) =>
      page(request, requireVersions(state, subject(request), visibility(request))).map(({ version }) => version),
    ),
    post("/subjects/:subject/versions", async (request, body) => {
      const { id, version, content } = await registry.register(submission(request, body));
      return { id, version, ...contentJson(await formatted(request, content)) };
    }),
    query("/subjects/:subject/versions/:version", (state, request) => shown(request, named(state, request))),
    query(
      "/subjects/:subject/versions/:version/schema",
      async (state, request) => (await formatted(request, named(state, request).content)).text,
    ),
    query("/subjects/:subject/versions/:version/referencedby", (state, request) =>
      page(request, referringIds(state, named(state, request), visibility(request))),
    ),
    remove("/subjects/:subject/versions/:version", (request) =>
      store.write((state) =>
        deleteVersion(state, subject(request), versionOf(param(request, "version")), flag(request, "permanent")),
      ),
    ),

    ask("/compatibility/subjects/:subject/versions", verdict),
    ask("/compatibility/subjects/:subject/versions/:version", verdict),

    query("/config/:subject?", (state, request) => getConfig(state, scope(request), flag(request, "defaultToGlobal"))),
    put("/config/:subject?", async (request, body) => {
      const update = configOf(body);
      await store.write((state) => setConfig(state, scope(request), update));
      return { compatibility: update.compatibilityLevel, normalize: update.normalize };
    }),
    remove("/config/:subject?", (request) => store.write((state) => deleteConfig(state, scope(request)))),

    query("/mode/:subject?", (state, request) => ({
      mode: getMode(state, scope(request), flag(request, "defaultToGlobal")),
    })),
    put("/mode/:subject?", async (request, body) => ({
      mode: await store.write((state) => setMode(state, scope(request), modeOf(body), flag(request, "force"))),
    })),
    remove("/mode/:subject?", async (request) => ({
      mode: await store.write((state) => deleteMode(state, scope(request))),
    })),

    get("/", () => ({})),
    get("/contexts", () => ["."]),
    get("/v1/metadata/id", () => ({ scope: { path: [], clusters: { "kafka-cluster": clusterId } }, id: "" })),
    get("/v1/metadata/version", () => ({ version: BUILD.version, commitId: BUILD.build })),
  ];
}
