import { connect, type Socket } from "node:net";
import { Reader } from "../../../src/codec/reader.ts";
import type { Decoded, Input } from "../../../src/codec/schema.ts";
import { buildProduce } from "../../../src/kafka/client/producer/produce-request.ts";
import type { Api } from "../../../src/kafka/protocol/api.ts";
import { encodeFrame } from "../../../src/kafka/protocol/frame.ts";
import {
  requestHeader,
  requestHeaderVersion,
  responseHeader,
  responseHeaderVersion,
} from "../../../src/kafka/protocol/header.ts";
import { apiVersions } from "../../../src/kafka/protocol/messages/api-versions.ts";
import { produce } from "../../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import { assert } from "../../../src/lib/assert.ts";
import { FrameDecoder } from "../../../src/lib/bytes/frames.ts";
import { OperationalError } from "../../../src/lib/error.ts";

/** The default of Java's request.timeout.ms. */
export const REQUEST_MS_MAX = 30_000;
/** The default of Java's max.in.flight.requests.per.connection. */
export const IN_FLIGHT = 5;
const RESPONSE_BYTES_MAX = 100 << 20;
const PRODUCE_VERSION = 7;

export interface EncodedRequest<A extends Api> {
  readonly api: A;
  readonly version: number;
  readonly frame: Buffer;
}

export type EncodedProduce = EncodedRequest<typeof produce>;

export function encodeRequest<A extends Api>(api: A, version: number, value: Input<A["request"]>): EncodedRequest<A> {
  const header = { requestApiKey: api.key, requestApiVersion: version, correlationId: 0, clientId: "busy" };
  const chunks = encodeFrame(
    { schema: requestHeader, version: requestHeaderVersion(api, version), value: header },
    { schema: api.request, version, value },
  );
  return { api, version, frame: Buffer.concat(chunks) };
}

export const API_VERSIONS = encodeRequest(apiVersions, 0, { clientSoftwareName: "", clientSoftwareVersion: "" });

/** A batch of one record for each of the partitions. */
export function encodeProduce(
  topic: string,
  partitions: readonly number[],
  { acks, valueBytes = 100 }: { readonly acks: 1 | -1; readonly valueBytes?: number },
): EncodedProduce {
  const batch = buildBatch([{ key: null, value: Buffer.alloc(valueBytes), timestamp: Date.now() }]);
  const batches = partitions.map((partition) => [partition, batch] as const);
  return encodeRequest(produce, PRODUCE_VERSION, buildProduce(topic, batches, { acks, timeoutMs: REQUEST_MS_MAX }));
}

/** Sends requests that were encoded once, so that a load takes little of the CPU that it shares with the brokers. */
export class ReplayConnection {
  readonly #socket: Socket;
  readonly #waiting: { resolve(frame: Buffer): void; reject(error: Error): void }[] = [];

  /** Requests may be sent while it connects to `host:port`. */
  constructor(address: string) {
    const [host = "", port] = address.split(":");
    const decoder = new FrameDecoder({ frameBytesMax: RESPONSE_BYTES_MAX });
    let reason = "it was closed";
    this.#socket = connect({ host, port: Number(port), noDelay: true, timeout: REQUEST_MS_MAX })
      .on("data", (chunk: Buffer) => {
        const isReadable = decoder.push(chunk, (frame) => this.#waiting.shift()?.resolve(frame));
        if (!isReadable) this.#socket.destroy(new Error("a response has an invalid length"));
      })
      .on("timeout", () => {
        if (this.#waiting.length > 0) this.#socket.destroy(new Error("a request timed out"));
      })
      .on("error", (error) => (reason = error.message))
      .on("close", () => {
        const error = new OperationalError("ECONNRESET", `the connection to ${address} ended: ${reason}`);
        for (const waiting of this.#waiting.splice(0)) waiting.reject(error);
      });
  }

  get closed(): boolean {
    return this.#socket.destroyed;
  }

  async send<A extends Api>({ api, version, frame }: EncodedRequest<A>): Promise<Decoded<A["response"]>> {
    if (this.closed) throw new OperationalError("ECONNRESET", "the connection is closed");
    this.#socket.write(frame);
    const reader = new Reader(await new Promise<Buffer>((resolve, reject) => this.#waiting.push({ resolve, reject })));
    responseHeader.read(reader, responseHeaderVersion(api, version));
    const response = api.response.read(reader, version);
    assert(!reader.bad, "the response is malformed");
    return response as Decoded<A["response"]>;
  }

  close(): void {
    this.#socket.destroy();
  }
}
