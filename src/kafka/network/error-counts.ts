import { covers, type Fields } from "../../codec/model.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode } from "../protocol/error-codes.ts";

/** Where a struct of a response has error codes. */
interface Places {
  readonly hasCode: boolean;
  readonly lists: readonly { readonly name: string; readonly places: Places }[];
}

type Struct = Readonly<Record<string, unknown>>;

const CODE_FIELDS = new Set(["errorCode", "partitionErrorCode"]);
const CODE_MIN = ErrorCode.UNKNOWN_SERVER_ERROR;
const CODES = 256;

/** Counts every error code in one API's responses, including NONE. Source: AbstractResponse.errorCounts. */
export class ErrorCounts {
  readonly #fields: Fields;
  readonly #placesByVersion: Places[] = [];
  readonly #counts = new Float64Array(CODES);

  constructor(api: Api) {
    this.#fields = api.response.fields;
  }

  /** Returns whether the response has an error. */
  add(response: Struct, version: number): boolean {
    return this.#addStruct(response, (this.#placesByVersion[version] ??= placesIn(this.#fields, version)));
  }

  /** The codes that have occurred. */
  *entries(): Generator<readonly [code: number, count: number]> {
    for (const [index, count] of this.#counts.entries()) if (count > 0) yield [index + CODE_MIN, count];
  }

  #addStruct(struct: Struct, { hasCode, lists }: Places): boolean {
    let hasError = false;
    if (hasCode) {
      const code = (struct["errorCode"] ?? struct["partitionErrorCode"] ?? ErrorCode.NONE) as number;
      this.#counts[code - CODE_MIN] = (this.#counts[code - CODE_MIN] as number) + 1;
      hasError = code !== ErrorCode.NONE;
    }
    for (const { name, places } of lists) {
      const items = struct[name];
      if (Array.isArray(items))
        for (const item of items as Struct[]) hasError = this.#addStruct(item, places) || hasError;
    }
    return hasError;
  }
}

function placesIn(fields: Fields, version: number): Places {
  const present = Object.entries(fields).filter(([, { versions }]) => covers(versions, version));
  return {
    hasCode: present.some(([name]) => CODE_FIELDS.has(name)),
    lists: present.flatMap(([name, { type }]) => {
      if (type.kind !== "array" || type.element.kind !== "struct") return [];
      const places = placesIn(type.element.fields, version);
      return places.hasCode || places.lists.length > 0 ? { name, places } : [];
    }),
  };
}
