export interface HttpRequest {
  readonly url: string;
  /** Without it the request is a GET. */
  readonly post?: { readonly authorization: string; readonly form: Readonly<Record<string, string>> } | undefined;
  /** For the whole request. */
  readonly timeoutMs: number;
  /** The longest response body. */
  readonly bytesMax: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly body: Buffer;
}

/** For the few documents that a node needs from other services. */
export interface HttpClient {
  /**
   * Follows redirects, but none from https to http, and sends `authorization` to no other origin. Rejects with ERR_HTTP,
   * whose message quotes neither the request nor the response.
   */
  request(request: HttpRequest): Promise<HttpResponse>;
}
