import process from "node:process";
import { OperationalError } from "../../../lib/error.ts";

/** Throws ERR_UNSUPPORTED_SYSTEM under Bun and Deno. Nodes need more of Node's internals than those imitate. */
export function checkRuntime(): void {
  const name = ["Bun", "Deno"].find((each) => each.toLowerCase() in process.versions);
  if (name === undefined) return;
  throw new OperationalError(
    "ERR_UNSUPPORTED_SYSTEM",
    `Odradek's servers need Node.js, and this is ${name} ${process.versions[name.toLowerCase()]}: run this with node, ` +
      `or start "node_modules/.bin/odradek up --ephemeral --json" as a child process (docs/develop/test-kit.md)`,
  );
}
