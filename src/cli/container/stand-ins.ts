import process from "node:process";
import type { ContainerPlan } from "../../run/container/translate.ts";
import type { Host } from "../../host/host.ts";
import { logLevelOf, logStyleOf } from "../../host/real/log-settings.ts";
import { realLogger } from "../../host/real/log.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { isOperational, toError } from "../../lib/error.ts";

/* What health checks and test libraries look for in the other images. */

/** For pgrep and ps. The title cannot be longer than the command line was. */
export function nameProcess({ broker, member }: ContainerPlan): void {
  const names = ["odradek-container", broker && "kafka.Kafka", member && "zookeeper QuorumPeerMain"];
  process.title = names.filter(Boolean).join(" ");
}

/** For `nc -z`. Each connection is closed at once. */
export async function holdControllerPorts(host: Host, { controllerAddresses }: ContainerPlan): Promise<void> {
  for (const address of controllerAddresses) {
    try {
      await host.net.listen(address, (connection) => connection.destroy());
    } catch (error) {
      if (!isOperational(error)) throw error;
      host.log.child("container").warn("Failed to open the controller's port, which only health checks use", {
        address: formatAddress(address),
        error: toError(error).message,
      });
    }
  }
}

/** Logs the words that Testcontainers and scripts wait for, at any log level. */
export function announceStart({ isKraft }: ContainerPlan, brokerId: number): void {
  // The broker's own line has the words of ZooKeeper mode.
  if (!isKraft && ["debug", "info"].includes(logLevelOf(process.env))) return;
  const status = isKraft
    ? `Transitioning from RECOVERY to RUNNING; [KafkaRaftServer nodeId=${brokerId}] Kafka Server started (kafka.server.KafkaRaftServer)`
    : `[KafkaServer id=${brokerId}] started (kafka.server.KafkaServer)`;
  const log = realLogger({ level: "info", style: logStyleOf(process.env, 1) });
  log.child("container").info("Started", { status });
}
