import type { Controller } from "../../controller/controller.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { alterIsr } from "../../protocol/messages/alter-isr.ts";
import { controlledShutdown } from "../../protocol/messages/controlled-shutdown.ts";

/**
 * Requests from brokers to the controller: AlterIsr 0 and ControlledShutdown 3. Kafka 2.7.1 also has ControlledShutdown
 * 0 to 2, which inter.broker.protocol.version 2.7 does not use. Until its controller has started, a broker responds as
 * one that is not the controller.
 * Source: KafkaApis.handleAlterIsrRequest, handleControlledShutdownRequest.
 */
export function controllerRoutes(
  controller: () => Pick<Controller, "alterIsr" | "controlledShutdown"> | undefined,
): Route[] {
  return [
    route(
      alterIsr,
      () => [onCluster("ClusterAction")],
      (request) => controller()?.alterIsr(request) ?? { errorCode: ErrorCode.NOT_CONTROLLER, topics: [] },
    ),
    route(
      controlledShutdown,
      () => [onCluster("ClusterAction")],
      (request) =>
        controller()?.controlledShutdown(request) ?? {
          errorCode: ErrorCode.STALE_CONTROLLER_EPOCH,
          remainingPartitions: [],
        },
      { firstVersion: 3 },
    ),
  ];
}
