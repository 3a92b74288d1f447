import { isOlder } from "../../packaging/bare-server.ts";
import type { Release } from "../survey/facts.ts";

/** The oldest release of Odradek that may run beside this one. The data of older ones still opens. */
export const FLOOR = "0.11.0";

export function isBelowFloor(release: Pick<Release, "engine" | "version"> | undefined): boolean {
  return release?.engine === "odradek" && isOlder(release.version, FLOOR);
}
