import { totalmem } from "node:os";
import process from "node:process";
import { heapOption, youngGenerationOption } from "../../host/memory.ts";
import { ignoreOperational } from "../../lib/error.ts";

/** For bin/heap-option, because a running process cannot change its heap. */
const [serverClass, nodeOptions = ""] = process.argv.slice(2);
if (serverClass === "kafka.Kafka") {
  const machineBytes = Math.min(process.constrainedMemory() || Infinity, totalmem());
  process.stdout.write(`${youngGenerationOption(machineBytes, nodeOptions)} `);
}
try {
  process.stdout.write(heapOption(process.env));
} catch (error) {
  // The server reports an invalid value in its own log.
  ignoreOperational(error);
}
