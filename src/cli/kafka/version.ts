import { BUILD } from "../../lib/build.ts";

/** The output of --version. Scripts parse the first word, so it must be the Kafka version we are compatible with. */
export const VERSION_LINE = `2.7.1 (Odradek ${BUILD.version})`;
