import type { Logger } from "../log.ts";
import { assembleHost, type RealHost } from "./parts.ts";

const ignore = (): void => undefined;
const SILENT: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore, child: () => SILENT };

/** The host of a command, which logs nothing. So the command starts without loading a logger. */
export function toolHost(): RealHost {
  return assembleHost(() => SILENT);
}
