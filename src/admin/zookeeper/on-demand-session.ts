import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { ToolSession, type ToolSessionOptions } from "./tool-session.ts";

interface OnDemandOptions extends ToolSessionOptions {
  readonly onClose?: () => void;
}

const IDLE_MS = 60_000;

/** A ZooKeeper session for reading, which is kept only while it is used. */
export class OnDemandSession {
  readonly #host: Host;
  readonly #options: OnDemandOptions;
  #session: ToolSession | undefined;
  #uses = 0;
  #idle: Timer | undefined;

  constructor(host: Host, options: OnDemandOptions) {
    this.#host = host;
    this.#options = options;
  }

  /** Rejects like a `ToolSession`. The next use then opens a new one. */
  async use<T>(work: (client: ZooKeeperClient) => Promise<T>): Promise<T> {
    if (this.#session?.isActive !== true) this.#session = new ToolSession(this.#host, this.#options);
    const session = this.#session;
    this.#idle?.cancel();
    this.#uses++;
    try {
      await session.connect();
      return await work(session);
    } finally {
      const isIdle = --this.#uses === 0 && this.#session !== undefined;
      if (isIdle) this.#idle = this.#host.timers.after(IDLE_MS, () => void this.close());
    }
  }

  async close(): Promise<void> {
    const session = this.#session;
    this.#session = undefined;
    this.#idle?.cancel();
    this.#options.onClose?.();
    await session?.close();
  }
}
