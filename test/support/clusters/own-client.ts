import { realHost } from "../../../src/host/real/host.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../src/kafka/client/kafka-client.ts";

/** Creates our own client for `host:port,…`. The caller closes it. */
export function ownClient(bootstrap: string, clientId = "own", requestTimeoutMs = 5000): KafkaClient {
  return new KafkaClient(ownClientOptions(bootstrap, clientId, requestTimeoutMs));
}

export function ownClientOptions(bootstrap: string, clientId: string, requestTimeoutMs: number): KafkaClientOptions {
  const endpoints = bootstrap.split(",").map((address) => {
    const colon = address.lastIndexOf(":");
    return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
  });
  return {
    host: realHost({ logLevel: "silent" }),
    bootstrap: endpoints,
    clientId,
    requestTimeoutMs,
    random: { below: (bound) => Math.floor(Math.random() * bound) },
  };
}
