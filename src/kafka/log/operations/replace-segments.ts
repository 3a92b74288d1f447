import { swapSegments } from "../segments/segment-swap.ts";
import type { Segment } from "../segments/segment.ts";
import type { LogState } from "../log-state.ts";

export async function replaceSegments(
  log: LogState,
  sources: readonly Segment[],
  cleaned: Segment,
  truncations: number,
): Promise<boolean> {
  const replaced = await log.access.swap(() =>
    cleaned.use(async () => {
      const { segments } = log.appender;
      if (
        !log.access.isOpen ||
        truncations !== log.truncations ||
        sources.some((source) => source.active || segments.floor(source.baseOffset) !== source)
      )
        return false;
      return swapSegments(log.context.disk, log.directory, cleaned, {
        isOpen: () => log.access.isOpen,
        swap: () => {
          segments.replace(sources, cleaned);
          log.appender.tail.dropBefore((segments.after(cleaned) ?? segments.active).baseOffset);
          log.deleter.scheduleDeletion(sources, log.appender.config.fileDeleteDelayMs);
        },
      });
    }),
  );
  return replaced ?? false;
}
