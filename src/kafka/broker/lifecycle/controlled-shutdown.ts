import type { Host } from "../../../host/host.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import type { BrokerLink } from "../../client/broker-link.ts";
import type { BrokerEndpoint } from "../../client/controller-link.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { controlledShutdown } from "../../protocol/messages/controlled-shutdown.ts";

/** The version that inter.broker.protocol.version 2.7 uses. */
const VERSION = 3;

type Link = Pick<BrokerLink, "send" | "close">;

export interface ControlledShutdownOptions {
  readonly host: Pick<Host, "timers" | "log">;
  readonly brokerId: number;
  brokerEpoch(): number;
  /** The controller, as far as this broker knows. */
  endpoint(): BrokerEndpoint | undefined;
  open(endpoint: BrokerEndpoint): Link;
  /** controlled.shutdown.max.retries */
  readonly attempts: number;
  /** controlled.shutdown.retry.backoff.ms */
  readonly backoffMs: number;
}

/**
 * Asks the controller to move this broker's leaderships while the broker still serves. Returns true if none remain, and
 * false, after logging why, if the attempts run out. Takes at most `attempts` times the request timeout plus the
 * backoff. Source: kafka/server/KafkaServer.scala, controlledShutdown, but without a backoff after the last attempt.
 */
export async function requestControlledShutdown(options: ControlledShutdownOptions): Promise<boolean> {
  const { host, attempts, backoffMs } = options;
  const log = host.log.child("broker");
  let fields: Record<string, unknown> = {};
  for (let attempt = 1; attempt <= attempts; attempt++) {
    const outcome = await attemptOnce(options);
    if (outcome === "done") {
      log.info("Controlled shutdown succeeded");
      return true;
    }
    fields = outcome;
    if (attempt < attempts) await new Promise<void>((resolve) => host.timers.after(backoffMs, resolve));
  }
  log.warn("Controlled shutdown failed; shutting down anyway", fields);
  return false;
}

async function attemptOnce(options: ControlledShutdownOptions): Promise<"done" | Record<string, unknown>> {
  const at = options.endpoint();
  if (at === undefined) return { reason: "no controller is known" };
  const link = options.open(at);
  try {
    const { errorCode: error, remainingPartitions } = await link.send(controlledShutdown, VERSION, {
      brokerId: options.brokerId,
      brokerEpoch: options.brokerEpoch(),
    });
    if (error === ErrorCode.NONE && remainingPartitions.length === 0) return "done";
    return {
      controller: at.id,
      errorCode: error,
      remaining: remainingPartitions.map(({ topicName, partitionIndex }) => `${topicName}-${partitionIndex}`),
    };
  } catch (thrown) {
    if (errorCode(thrown) === undefined) throw thrown;
    return { controller: at.id, error: toError(thrown) };
  } finally {
    link.close();
  }
}
