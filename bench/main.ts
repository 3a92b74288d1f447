import process from "node:process";

/** These need servers that the harness cannot give them, and read their own options. */
const PROGRAMS = new Map<string, () => Promise<unknown>>([
  ["client-state", () => import("./client-state/run.ts")],
  ["apache-state", () => import("./client-state/apache.ts")],
  ["outages", () => import("./outages/run.ts")],
  ["busy", () => import("./busy/run.ts")],
  ["large", () => import("./large/run.ts")],
  ["standby", () => import("./standby/run.ts")],
  ["wide", () => import("./wide/run.ts")],
  ["long-link", () => import("./long-link.ts")],
  ["sites", () => import("./sites.ts")],
  ["releases", () => import("./ab/releases.ts")],
]);

const program = PROGRAMS.get(process.argv[2] ?? "");
if (program === undefined) await import("./run.ts");
else if (process.argv.includes("--help")) console.log(`bench/README.md describes ${process.argv[2]} and its options.`);
else {
  process.argv.splice(2, 1);
  await program();
}
