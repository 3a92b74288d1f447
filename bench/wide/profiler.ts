import { writeFileSync } from "node:fs";
import { Session } from "node:inspector";
import process from "node:process";
import { isMainThread } from "node:worker_threads";

/** Loaded into a broker with --import. On SIGWINCH it writes the CPU profile since the last signal to PROFILE_FILE. */

const file = process.env["PROFILE_FILE"];

if (isMainThread && file !== undefined) {
  const session = new Session();
  session.connect();
  session.post("Profiler.enable");
  session.post("Profiler.start");
  process.on("SIGWINCH", () =>
    session.post("Profiler.stop", (error, result) => {
      if (error !== null) throw error;
      writeFileSync(file, JSON.stringify(result.profile));
      session.post("Profiler.start");
      process.stderr.write("profile written\n");
    }),
  );
}
