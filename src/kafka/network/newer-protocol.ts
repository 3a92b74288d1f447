import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { Api } from "../protocol/api.ts";
import { leaderAndIsr } from "../protocol/messages/leader-and-isr.ts";
import { stopReplica } from "../protocol/messages/stop-replica.ts";
import { updateMetadata } from "../protocol/messages/update-metadata.ts";

/** A controller does not negotiate the versions of these: its inter.broker.protocol.version decides them. */
const FROM_CONTROLLER: readonly Api[] = [leaderAndIsr, stopReplica, updateMetadata];

/** Reports a controller whose protocol is newer than this broker's, which retries several times a second. */
export class NewerProtocol {
  readonly #condition: Condition;

  constructor(host: Pick<Host, "clock" | "timers">, log: Logger) {
    this.#condition = new Condition(host, log, { level: "error", lasting: true });
  }

  /** For a request that could not be read. Returns true if this is the cause, which is then reported. */
  explains(frame: Buffer, from: string): boolean {
    const api = frame.length < 4 ? undefined : FROM_CONTROLLER.find(({ key }) => key === frame.readInt16BE(0));
    if (api === undefined || frame.readInt16BE(2) <= api.request.versions.last) return false;
    const request = `${api.name} version ${frame.readInt16BE(2)}`;
    this.#condition.holds(() => ({
      message: "This broker can't take part in the cluster",
      reason: "the controller's inter.broker.protocol.version is above 2.7, which is the newest that Odradek speaks",
      action:
        "run the other brokers' release of Apache Kafka here, or stop them all and replace them too (docs/operate/migration.md)",
      fields: { controller: from, request },
    }));
    return true;
  }

  /** For a request that could be read. */
  accepted(api: Api): void {
    if (api === updateMetadata) this.#condition.end("The controller speaks this broker's protocol");
  }

  close(): void {
    this.#condition.close();
  }
}
