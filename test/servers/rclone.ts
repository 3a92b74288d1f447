import { readFileSync } from "node:fs";
import type { BareServer } from "./bare-server.ts";
import { succeed } from "./shell.ts";

/** Copies this machine's rclone, because the servers reach no package mirror. */
export async function installRclone(server: BareServer): Promise<void> {
  const path = await succeed(["sh", "-c", "command -v rclone"]);
  await server.succeed("cat >/usr/bin/rclone; chmod 755 /usr/bin/rclone", readFileSync(path.trim()));
}
