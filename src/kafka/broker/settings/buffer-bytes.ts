import { scaledTo, type Memory } from "../../../host/memory.ts";
import { effectiveProperties } from "../../config/dynamic.ts";
import type { BrokerSettings } from "./broker-settings.ts";

/** The size of a buffer whose `key` has the value `bytes`. A default shrinks with the server's memory. */
export function bufferBytes(
  { layers }: Pick<BrokerSettings, "layers">,
  memory: Memory,
  key: string,
  bytes: number,
): number {
  return effectiveProperties(layers).has(key) ? bytes : scaledTo(memory, bytes);
}
