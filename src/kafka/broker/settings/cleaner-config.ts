import type { Memory } from "../../../host/memory.ts";
import type { CleanerConfig } from "../../log/cleaner/cleaner.ts";
import type { BrokerSettings } from "./broker-settings.ts";
import { bufferBytes } from "./buffer-bytes.ts";

/** A view of the log.cleaner.* configs that follows dynamic changes. Undefined if the cleaner is disabled. */
export function cleanerConfig(
  settings: Pick<BrokerSettings, "config" | "layers">,
  memory: Memory,
): CleanerConfig | undefined {
  if (!settings.config.logCleanerEnable) return undefined;
  return {
    get backoffMs() {
      return settings.config.logCleanerBackoffMs;
    },
    get dedupeBufferBytes() {
      return bufferBytes(
        settings,
        memory,
        "log.cleaner.dedupe.buffer.size",
        settings.config.logCleanerDedupeBufferSize,
      );
    },
    get ioBufferLoadFactor() {
      return settings.config.logCleanerIoBufferLoadFactor;
    },
    get ioBufferBytes() {
      return settings.config.logCleanerIoBufferSize;
    },
    get ioBytesPerSecondMax() {
      return settings.config.logCleanerIoMaxBytesPerSecond;
    },
  };
}
