import process from "node:process";

/** Says which tests are skipped for lack of a peer or a permission. In CI it throws, since there all of them must run. */
export function reportSkipped(what: string): void {
  if (process.env["CI"] === "true") throw new Error(`CI must not skip ${what}`);
  console.warn(`SKIPPED ${what}`);
}
