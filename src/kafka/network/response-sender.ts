import type { Chunk } from "../../host/file-range.ts";
import { nameOf, type Client, type ListenerServices } from "./listener-services.ts";
import { ResponseWriter } from "./response-writer.ts";
import { BEHIND_BYTES_MIN, type SlowClient } from "./unsent-responses.ts";

type Release = (wasSent: boolean) => void;

/** Passes a connection's responses to its writer, and accounts for their memory until they are sent or lost. */
export class ResponseSender implements SlowClient {
  readonly writer: ResponseWriter;
  readonly #services: ListenerServices;
  readonly #client: Client;
  /** The release callbacks of responses that have not been sent yet. In a `Set`, they would outlive their responses. */
  readonly #unreleased: Release[] = [];
  #isClosed = false;

  constructor(services: ListenerServices, client: Client, onDrain: () => void) {
    this.#services = services;
    this.#client = client;
    this.writer = new ResponseWriter({
      host: services.host,
      connection: client.socket,
      onDrain,
      onLost: () =>
        services.log.info("Closing connection because the records of its response were removed", {
          connection: client.connectionId,
        }),
    });
  }

  get bufferedBytes(): number {
    return this.writer.bufferedBytes;
  }

  /** Returns the time after the write. */
  send(chunks: readonly Chunk[], onSent: (() => void) | undefined): number {
    const { host, unsent } = this.#services;
    const hadCaughtUp = this.bufferedBytes < BEHIND_BYTES_MIN;
    this.writer.write(chunks, onSent);
    const sentMs = host.clock.monotonicMs();
    if (this.bufferedBytes >= BEHIND_BYTES_MIN) unsent?.watch(this, hadCaughtUp, sentMs);
    return sentMs;
  }

  /** Returns the `onSent` for `send`. Either that or the close calls `release`, and never both. */
  trackRelease(release: Release): () => void {
    if (this.#isClosed) release(false);
    else this.#unreleased.push(release);
    return () => this.#releaseSent(release);
  }

  #releaseSent(release: Release): void {
    const at = this.#unreleased.indexOf(release);
    if (at < 0) return;
    if (at === this.#unreleased.length - 1) this.#unreleased.pop();
    else this.#unreleased.splice(at, 1);
    release(true);
  }

  evict(): void {
    this.#services.log.warn("Closing connection that does not read its responses, because their memory is full", {
      connection: this.#client.connectionId,
      client: nameOf(this.#client),
      unsentBytes: this.bufferedBytes,
    });
    this.#client.socket.destroy();
  }

  closed(): void {
    this.#isClosed = true;
    this.writer.closed();
    this.#services.unsent?.forget(this);
    for (const release of this.#unreleased.splice(0)) release(false);
  }
}
