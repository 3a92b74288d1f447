import { OperationalError } from "../../lib/error.ts";

/** The `error_code` of Confluent's API. Its first three digits are the HTTP status. */
export const ApiCode = {
  badRequest: 400,
  unauthenticated: 401,
  noRoute: 404,
  bodyTooLarge: 413,
  invalidBody: 422,
  internal: 500,
  forbidden: 40301,
  subjectNotFound: 40401,
  versionNotFound: 40402,
  schemaNotFound: 40403,
  subjectSoftDeleted: 40404,
  subjectNotSoftDeleted: 40405,
  versionSoftDeleted: 40406,
  versionNotSoftDeleted: 40407,
  noSubjectConfig: 40408,
  noSubjectMode: 40409,
  incompatible: 409,
  invalidSchema: 42201,
  invalidVersion: 42202,
  invalidLevel: 42203,
  invalidMode: 42204,
  notPermitted: 42205,
  referenced: 42206,
  invalidSubject: 42208,
  schemaTooLarge: 42209,
  invalidRuleSet: 42210,
  contextNotEmpty: 42211,
  busy: 42901,
  store: 50001,
  timeout: 50002,
} as const;

export class ApiError extends OperationalError {
  readonly apiCode: number;

  constructor(kind: keyof typeof ApiCode, message: string) {
    super("ERR_REGISTRY_REQUEST", message);
    this.apiCode = ApiCode[kind];
  }

  get status(): number {
    return this.apiCode < 1000 ? this.apiCode : Math.floor(this.apiCode / 100);
  }
}
