import type { CleanerConfig } from "../../log/cleaner/cleaner.ts";
import type { BrokerSettings } from "./broker-settings.ts";

/** A view of the log.cleaner.* configs that follows dynamic changes. Undefined if the cleaner is disabled. */
export function cleanerConfig(settings: Pick<BrokerSettings, "config">): CleanerConfig | undefined {
  if (!settings.config.logCleanerEnable) return undefined;
  return {
    get backoffMs() {
      return settings.config.logCleanerBackoffMs;
    },
    get dedupeBufferBytes() {
      return settings.config.logCleanerDedupeBufferSize;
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
