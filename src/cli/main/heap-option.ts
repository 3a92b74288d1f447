import process from "node:process";
import { heapOption } from "../../host/memory.ts";
import { ignoreOperational } from "../../lib/error.ts";

/** For bin/heap-option, because a running process cannot change its heap. */
try {
  process.stdout.write(heapOption(process.env));
} catch (error) {
  // The server reports an invalid value in its own log.
  ignoreOperational(error);
}
