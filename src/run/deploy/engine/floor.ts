import { isOlder } from "../../packaging/bare-server.ts";
import type { Engine } from "../cluster-file/spec.ts";

/** The oldest release of Odradek that may run beside this one. The data of older ones still opens. */
export const FLOOR = "0.12.0";

export function isBelowFloor(release: { readonly engine: Engine; readonly version: string } | undefined): boolean {
  return release?.engine === "odradek" && isOlder(release.version, FLOOR);
}
