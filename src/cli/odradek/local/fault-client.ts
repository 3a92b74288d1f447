import { readFile } from "node:fs/promises";
import process from "node:process";
import type { ErrorBody } from "../../../console/server/errors.ts";
import { OperationalError, relayed, toError, UsageError } from "../../../lib/error.ts";
import { faultAddressIn } from "./fault-address.ts";

export interface FaultTarget {
  readonly dir: string;
  readonly console?: string;
  readonly tokenFile?: string;
}

/** Longer than the longest wait of a route. */
const RESPONSE_MS_MAX = 270_000;

/** Calls a route below /api/faults, and rejects with the console's error if it fails. */
export async function callFaults<T>(target: FaultTarget, method: string, path: string, body?: object): Promise<T> {
  const { url, tokenFile } = target.console === undefined ? await faultAddressIn(target.dir) : { url: target.console };
  const token = await tokenOf(target.tokenFile ?? tokenFile);
  let status: number;
  let text: string;
  try {
    const response = await fetch(new URL(`/api/faults${path}`, url), {
      method,
      headers: { "content-type": "application/json", ...(token !== "" && { authorization: `Bearer ${token}` }) },
      body: body === undefined ? null : JSON.stringify(body),
      redirect: "manual",
      signal: AbortSignal.timeout(RESPONSE_MS_MAX),
    });
    [status, text] = [response.status, await response.text()];
  } catch (thrown) {
    const error = toError(thrown);
    const reason = toError(error.cause ?? error).message || error.message;
    throw new OperationalError("ERR_CONSOLE", `the console at ${url} did not respond (${reason}): is the cluster up?`);
  }
  const result = objectIn(text);
  if (result !== undefined && status === 200) return result as T;
  throw failure(url, status, result?.error);
}

async function tokenOf(file: string | undefined): Promise<string> {
  const token = file === undefined ? (process.env["ODRADEK_CONSOLE_TOKEN"] ?? "") : await readFile(file, "utf8");
  // fetch would quote an invalid header in its error.
  if (/^[\x21-\x7e]{0,256}$/.test(token.trim())) return token.trim();
  throw new UsageError(`${file ?? "ODRADEK_CONSOLE_TOKEN"} does not hold a console's token`);
}

function objectIn(text: string): Partial<ErrorBody> | undefined {
  try {
    const parsed: unknown = JSON.parse(text);
    return typeof parsed === "object" && parsed !== null ? parsed : undefined;
  } catch {
    return undefined;
  }
}

function failure(url: string, status: number, error: ErrorBody["error"] | undefined): Error {
  if (typeof error?.code !== "string")
    return new OperationalError("ERR_CONSOLE", `${url} is not an Odradek console: it responded with status ${status}`);
  if (error.code === "ERR_TOKEN")
    return new OperationalError("ERR_TOKEN", "the console needs its token: use --token-file or ODRADEK_CONSOLE_TOKEN");
  return status === 400 ? new UsageError(error.message) : new OperationalError(relayed(error.code), error.message);
}
