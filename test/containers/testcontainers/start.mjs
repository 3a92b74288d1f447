// Takes an image. Prints the bootstrap address, and leaves the container running.
import { createRequire } from "node:module";
import process from "node:process";

// NODE_PATH names the module's folder, which `import` would ignore.
const { KafkaContainer } = createRequire(import.meta.url)("@testcontainers/kafka");

const kafka = await new KafkaContainer(process.argv[2]).start();
console.log(`${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
process.exit(0);
