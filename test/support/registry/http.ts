import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";

export interface Reply {
  readonly status: number;
  readonly body: ReturnType<typeof JSON.parse>;
}

export interface CallOptions {
  readonly ca?: string | Buffer;
  /** `name:password` */
  readonly auth?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export type Api = (line: string, body?: unknown, options?: CallOptions) => Promise<Reply>;

/** Takes lines such as "GET /subjects". A Buffer is sent as it is, and any other body as JSON. */
export function registryApi(url: string, defaults: CallOptions = {}): Api {
  return (line, body, options) =>
    new Promise((resolve, reject) => {
      const [method, path] = line.split(" ");
      const send = url.startsWith("https") ? httpsRequest : httpRequest;
      const request = send(url, { method, path, agent: false, ...defaults, ...options }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
        response
          .on("error", reject)
          .on("end", () => resolve({ status: response.statusCode ?? 0, body: JSON.parse(text || "null") }));
      });
      request.on("error", reject).end(body === undefined || Buffer.isBuffer(body) ? body : JSON.stringify(body));
    });
}
