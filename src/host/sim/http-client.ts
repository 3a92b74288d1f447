import { OperationalError } from "../../lib/error.ts";
import type { HttpClient } from "../http-client.ts";

/** The simulated network has no HTTP servers. */
export const simHttpClient: HttpClient = {
  request: () => Promise.reject(new OperationalError("ERR_HTTP", "the request failed (ECONNREFUSED)")),
};
