import type { OperationalCode } from "../../lib/error-codes.ts";
import { errorCode, isOperational, OperationalError, plainMessage, toError } from "../../lib/error.ts";
import { RegistryError } from "../../schemas/client.ts";

/** The body of every response that is not a success, and the data of a stream's `error` event. */
export interface ErrorBody {
  readonly error: { readonly code: string; readonly message: string; readonly fields?: FieldProblems };
}

/** What is wrong with each field of a request's input. */
export type FieldProblems = Readonly<Record<string, string>>;

/** An error with an HTTP status of its own. Other errors get theirs from their code. */
export class HttpError extends OperationalError {
  readonly status: number;

  constructor(status: number, code: OperationalCode, message: string) {
    super(code, message);
    this.status = status;
  }
}

/** Lets a form show each problem beside its field. */
export class FieldsError extends HttpError {
  readonly fields: FieldProblems;

  constructor(code: OperationalCode, fields: FieldProblems) {
    const problems = Object.entries(fields).map(([name, problem]) => `${name}: ${problem}`);
    super(422, code, problems.join("; "));
    this.fields = fields;
  }
}

/** Kafka's error names and Odradek's codes. The first match counts. */
const STATUSES: readonly (readonly [RegExp, number])[] = [
  [/^UNKNOWN_TOPIC|NOT_FOUND$|^ERR_NO_USER$/, 404],
  [/AUTHORIZATION_FAILED$|_DISABLED$/, 403],
  [/_EXISTS$|^NON_EMPTY_GROUP$|IN_PROGRESS$|^GROUP_SUBSCRIBED|_RECREATED$|^ERR_WOULD_OPEN$/, 409],
  [/TOO_LARGE$/, 413],
  [/^ERR_(?:SCHEMA|FORMAT|UNDATED)$/, 422],
  [/^ERR_USAGE$|^EINVAL$|^INVALID_|^POLICY_VIOLATION$|^UNACCEPTABLE_|OUT_OF_RANGE$/, 400],
];

export function describeError(thrown: unknown): { readonly status: number; readonly body: ErrorBody } {
  const error = toError(thrown);
  if (!isOperational(error)) return { status: 500, body: { error: { code: "ERR_INTERNAL", message: error.message } } };
  const code = errorCode(error) ?? "ERR_INTERNAL";
  // The registry's 401 must not make the browser ask for the console's token.
  const isPassedOn = error instanceof RegistryError && [403, 404, 409, 413, 422].includes(error.status ?? 0);
  const status =
    error instanceof HttpError || isPassedOn ? error.status : STATUSES.find(([codes]) => codes.test(code))?.[1];
  const details = error instanceof FieldsError ? { fields: error.fields } : {};
  return { status: status ?? 502, body: { error: { code, message: plainMessage(error), ...details } } };
}
