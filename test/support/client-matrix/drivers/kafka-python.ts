import { existsSync } from "node:fs";
import { join } from "node:path";
import { reportSkipped } from "../../harness/skipped.ts";
import type { ClientUnderTest } from "../client.ts";
import { PYTHON } from "./python.ts";
import { scriptedClient } from "./script.ts";

export const KAFKA_PYTHON = join(import.meta.dirname, "kafka-python.py");
const PACKAGES = "/usr/lib/python3/dist-packages";

const missing = ["kafka", "snappy", "lz4", "zstandard", "xxhash"].filter((name) => !existsSync(`${PACKAGES}/${name}`));
export const hasKafkaPython = missing.length === 0;
if (!hasKafkaPython)
  reportSkipped(
    `kafka-python: no ${missing.join(", ")} in ${PACKAGES} (apt-get install ${missing.map((name) => `python3-${name}`).join(" ")})`,
  );

/** Debian's kafka-python, which detects the broker's version. */
export function kafkaPython(bootstrap: string): ClientUnderTest {
  return scriptedClient({
    name: "kafka-python",
    command: [PYTHON, KAFKA_PYTHON],
    codecs: ["none", "gzip", "snappy", "lz4", "zstd"],
    bootstrap,
  });
}
