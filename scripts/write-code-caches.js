// Writes the code caches of a copy of dist/bundle, for the Node.js that runs this script.
import process from "node:process";
import { writeCodeCaches } from "./code-cache.js";

const [bundle] = process.argv.slice(2);
if (!(await writeCodeCaches(bundle))) throw new Error(`Could not start a cluster from ${bundle}`);
