// What npm run dist and npm run wheels share.
import { join, resolve } from "node:path";
import process from "node:process";
import { realHost } from "../dist/src/host/real/host.js";
import { errorText, toError } from "../dist/src/lib/error.js";
import { printable } from "../dist/src/lib/text/printable.js";

const packageRoot = join(import.meta.dirname, "..");
// npm runs a script in the package's directory, not in the user's.
export const userPath = (path) => resolve(process.env.INIT_CWD ?? "", path);

export async function runPacking(pack, options) {
  const io = {
    host: realHost({ logLevel: "error" }),
    out: (line) => console.log(printable(line)),
    err: (line) => console.error(printable(line)),
  };

  // Exiting stops npm and removes the temporary files, which dying of the signal would not.
  process.on("SIGINT", () => process.exit(130)).on("SIGTERM", () => process.exit(143));
  try {
    await pack({ packageRoot, out: join(packageRoot, "release"), ...options }, io);
  } catch (error) {
    io.err(errorText(toError(error)));
    process.exitCode = 1;
  }
}
