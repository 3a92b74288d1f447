import { LIST_MAX, Reader, SHORT_LIST_MAX, STRING_BYTES_MAX, TAGGED_FIELDS_MAX } from "../../codec/reader.ts";
import type { Decoded } from "../../codec/schema.ts";
import { SLICE_ITEMS } from "../../host/scheduler/pace.ts";
import { runSteps, type Steps } from "../../lib/async/steps.ts";
import type { Api } from "../protocol/api.ts";
import { requestHeader, requestHeaderVersion } from "../protocol/header.ts";
import { apiVersions } from "../protocol/messages/api-versions.ts";
import { FEW_ITEMS } from "../protocol/request-limits.ts";
import { DistinctItems, isPlainlyDistinct } from "./distinct-items.ts";
import type { Route } from "./request.ts";

/** A request whose header has been read. Its methods return what is wrong with it as a string. */
export class IncomingRequest {
  readonly route: Route;
  readonly version: number;
  readonly header: Decoded<typeof requestHeader>;
  /** Stays undefined for an ApiVersions request of an unknown version, whose body is not read (KIP-511). */
  body: Decoded<Api["request"]> | undefined;
  repeated: ReadonlySet<unknown> | undefined;
  readonly #reader: Reader;
  readonly #bodyAt: number;

  private constructor(route: Route, version: number, header: Decoded<typeof requestHeader>, reader: Reader) {
    this.route = route;
    this.version = version;
    this.header = header;
    this.#reader = reader;
    this.#bodyAt = reader.position;
  }

  static open(frame: Buffer, routes: ReadonlyMap<number, Route>): IncomingRequest | string {
    const reader = new Reader(frame);
    const apiKey = reader.int16();
    const version = reader.int16();
    const route = routes.get(apiKey);
    if (route === undefined) return `unsupported API key ${apiKey}`;
    const { api, versions } = route;
    const supported = version >= versions.first && version <= versions.last;
    if (!supported && api.key !== apiVersions.key)
      return `unsupported ${api.name} version ${version}; supported: ${versions.first} to ${versions.last}`;
    const isCutOff = reader.bad;
    reader.restartLimited(0, FEW_ITEMS);
    const header = requestHeader.read(reader, supported ? requestHeaderVersion(api, version) : 2);
    if (isCutOff || reader.bad) return `malformed request header (${api.name} version ${version})`;
    return new IncomingRequest(route, version, header, reader);
  }

  /** Reads the body, unless that takes more than one slice of work. Then it returns false: use `decodeInSteps`. */
  decode(): boolean | string {
    const { api, versions, limits } = this.route;
    if (this.version < versions.first || this.version > versions.last) return true;
    const reader = this.#reader;
    reader.restartLimited(this.#bodyAt, SLICE_ITEMS);
    const body = api.request.read(reader, this.version);
    if (reader.bad) return reader.exceeded === "items" ? false : this.#problem(limits.itemsMax);
    this.body = body;
    if (limits.distinct?.some((list) => !isPlainlyDistinct(body, list)) === true) runSteps(this.#removeRepeated(body));
    return true;
  }

  *decodeInSteps(itemsMax: number): Steps<true | string> {
    const reader = this.#reader;
    reader.restartLimited(this.#bodyAt, itemsMax);
    const body = yield* this.route.api.request.readInSteps(reader, this.version);
    if (reader.bad) return this.#problem(itemsMax);
    this.body = body;
    yield* this.#removeRepeated(body);
    return true;
  }

  *#removeRepeated(body: Decoded<Api["request"]>): Steps<void> {
    const items = new DistinctItems();
    yield* items.reduce(body, this.route.limits.distinct ?? []);
    this.repeated = items.repeated;
  }

  #problem(itemsMax: number): string {
    const request = `${this.route.api.name} version ${this.version}`;
    switch (this.#reader.exceeded) {
      case "items":
        return `more than ${itemsMax} items (${request}); the client must split the request`;
      case "string":
        return `a string of more than ${STRING_BYTES_MAX} bytes (${request})`;
      case "list":
        return `more than ${LIST_MAX} items in one list (${request}); the client must split the request`;
      case "short list":
        return `more than ${SHORT_LIST_MAX} configs, replicas, protocols, quotas or states in one list (${request})`;
      case "tagged fields":
        return `more than ${TAGGED_FIELDS_MAX} tagged fields in one structure (${request})`;
      case undefined:
        return `malformed request body (${request})`;
    }
  }
}
