import type { Controller } from "../../controller/controller.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { alterIsr } from "../../protocol/messages/alter-isr.ts";
import { controlledShutdown } from "../../protocol/messages/controlled-shutdown.ts";
import { isOutage, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/**
 * Requests from brokers to the controller: AlterIsr 0 and ControlledShutdown 3. Kafka 2.7.1 also has ControlledShutdown
 * 0 to 2, which inter.broker.protocol.version 2.7 does not use. Until its controller has started, a broker responds as
 * one that is not the controller.
 * Source: KafkaApis.handleAlterIsrRequest, handleControlledShutdownRequest.
 */
export function controllerRoutes(
  controller: () => Pick<Controller, "alterIsr" | "controlledShutdown"> | undefined,
  zookeeper: Pick<ZooKeeperSession, "unlessStalled">,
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
      async (request) => {
        const started = controller();
        if (started === undefined) return { errorCode: ErrorCode.STALE_CONTROLLER_EPOCH, remainingPartitions: [] };
        try {
          return await zookeeper.unlessStalled(() => started.controlledShutdown(request));
        } catch (error) {
          if (!isOutage(error)) throw error;
          // The stopping broker would otherwise take this controller to be at work.
          return { errorCode: ErrorCode.REQUEST_TIMED_OUT, remainingPartitions: [] };
        }
      },
      { firstVersion: 3 },
    ),
  ];
}
