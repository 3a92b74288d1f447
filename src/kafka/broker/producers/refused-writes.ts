import type { Input } from "../../../codec/schema.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { partitionName } from "../../log/files/names.ts";
import type { RequestMetrics } from "../../network/request-metrics.ts";
import type { RequestContext } from "../../network/request.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { produce } from "../../protocol/messages/produce.ts";
import type { WriteRefusals } from "../histories/write-refusals.ts";

const NAME_LENGTH_MAX = 255;

/** A producer with acks=0 never learns why its records were refused, so the operator is told instead. */
export class RefusedWrites {
  readonly #condition: Condition;
  readonly #requests: RequestMetrics;
  readonly #refusals: WriteRefusals;

  constructor(host: Pick<Host, "clock" | "timers">, log: Logger, requests: RequestMetrics, refusals: WriteRefusals) {
    this.#condition = new Condition(host, log, { recurring: true });
    this.#requests = requests;
    this.#refusals = refusals;
  }

  /** Takes the response that is not sent, and logs its first error. */
  report(response: Input<typeof produce.response>, context: RequestContext): void {
    const { apiVersion, clientHost, clientId } = context;
    this.#refusals.unanswered(response, context);
    this.#requests.of(produce, undefined).outcomes.errors.add(response, apiVersion);
    for (const { name, partitionResponses } of response.responses) {
      const failed = partitionResponses.find(({ errorCode }) => errorCode !== ErrorCode.NONE);
      if (failed === undefined) continue;
      const report = {
        message: "Refused a write with acks=0, so its records are lost",
        reason: [errorName(failed.errorCode), failed.errorMessage ?? []].flat().join(": "),
        action: "Remove that cause, or give the producer acks=1 or acks=all, so that it sees errors and can retry",
        fields: {
          partition: partitionName(name.slice(0, NAME_LENGTH_MAX), failed.index),
          from: clientHost,
          clientId: clientId?.slice(0, NAME_LENGTH_MAX),
        },
      };
      return this.#condition.holds(() => report);
    }
  }

  close(): void {
    this.#condition.close();
  }
}
