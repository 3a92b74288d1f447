// Does what most tests do, so that the code caches of the library and of a node hold those functions.
import { createRequire } from "node:module";
import { join } from "node:path";
import process from "node:process";

const [library, directory] = process.argv.slice(2);
const { startCluster } = createRequire(import.meta.url)(library);
for (const inProcess of [false, true]) {
  // Only in a named directory do the nodes stop cleanly, and write their caches.
  const cluster = await startCluster({ inProcess, topics: ["t"], directory: join(directory, String(inProcess)) });
  try {
    await cluster.produce("t", "record");
    await cluster.consume("t");
    await cluster.reset();
  } finally {
    await cluster.close();
  }
}
