import { BUILD } from "../../lib/build.ts";

const builtOn = BUILD.date.replace(/^(\d+)-(\d+)-(\d+)T(\d+:\d+).*/, "$2/$3/$1 $4");

/** Clients and monitoring tools parse this as `3.5.9`. The suffix is ours, in Apache's format. */
export const SERVER_VERSION = `3.5.9-odradek-${BUILD.build}, built on ${builtOn} GMT`;
