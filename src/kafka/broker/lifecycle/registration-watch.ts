import type { Logger } from "../../../host/log.ts";
import { errorCode } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { paths } from "../../znodes/paths.ts";
import { exists, sendOne } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

export interface RegistrationWatchOptions {
  readonly brokerId: number;
  readonly log: Logger;
  readonly zookeeper: ZooKeeperSession;
  readonly tasks: TaskGroup;
  registerAgain(sessionId: bigint): void;
}

/** Notices when the broker's registration is deleted while its session lives. Apache Kafka would stay unregistered. */
export class RegistrationWatch {
  readonly #options: RegistrationWatchOptions;
  readonly #path: string;
  #unlisten: (() => void) | undefined;
  /** The registration being watched; undefined while the broker registers again. */
  #current: { readonly sessionId: bigint; readonly epoch: number } | undefined;

  constructor(options: RegistrationWatchOptions) {
    this.#options = options;
    this.#path = paths.broker(options.brokerId);
  }

  /** Call after every registration. */
  join(sessionId: bigint, epoch: number): void {
    const { zookeeper, tasks } = this.#options;
    this.#current = { sessionId, epoch };
    this.#unlisten ??= zookeeper.listen({
      watch: ({ path }) => {
        if (path === this.#path) tasks.run(() => this.#check());
      },
      sessionExpired: () => undefined,
      sessionStarted: () => undefined,
    });
    tasks.run(() => this.#check());
  }

  close(): void {
    this.#unlisten?.();
    this.#current = undefined;
  }

  async #check(): Promise<void> {
    const { zookeeper, log, brokerId } = this.#options;
    const watched = this.#current;
    // In a new session the controller registers the broker anyway.
    if (watched?.sessionId !== zookeeper.sessionId) return;
    try {
      const { stat } = await zookeeper.run(sendOne(exists(this.#path, true)));
      if (this.#current !== watched || stat?.czxid === watched.epoch) return;
    } catch (error) {
      if (errorCode(error) === "ERR_ZOOKEEPER_SESSION") return;
      throw error;
    }
    this.#current = undefined;
    log.warn("Broker registration was deleted from ZooKeeper; registering again", { brokerId, path: this.#path });
    this.#options.registerAgain(watched.sessionId);
  }
}
