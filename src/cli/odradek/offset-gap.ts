import { InvalidArgumentError, Option } from "commander";
import { OFFSET_GAP, OFFSET_GAP_MAX } from "../../kafka/records/gap-marker.ts";

export function offsetGapOption(): Option {
  return new Option("--offset-gap <count>", "offsets that each partition skips if records may be lost")
    .argParser(offsetGap)
    .default(OFFSET_GAP);
}

function offsetGap(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > OFFSET_GAP_MAX)
    throw new InvalidArgumentError(`expected 0 to ${OFFSET_GAP_MAX}.`);
  return Number(text);
}
