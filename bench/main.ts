import process from "node:process";

/** What `npm run bench -- NAME` runs. Each program reads its own options. */
const PROGRAMS = new Map<string, () => Promise<unknown>>([
  ["backup", () => import("./backup.ts")],
  ["client-state", () => import("./client-state/run.ts")],
  ["console", () => import("./console.ts")],
  ["group", () => import("./large-group.ts")],
  ["memory", () => import("./memory.ts")],
  ["micro", () => import("./micro/run.ts")],
  ["outages", () => import("./outages/run.ts")],
  ["registry", () => import("./registry.ts")],
  ["repair", () => import("./repair.ts")],
  ["requests", () => import("./worst-requests.ts")],
  ["start", () => import("./start.ts")],
]);
const OTHERS = `Benchmarks with a name: npm run bench -- ${[...PROGRAMS.keys()].join("|")}`;

const name = process.argv[2];
const program = PROGRAMS.get(name ?? "");
if (program !== undefined) {
  process.argv.splice(2, 1);
  await program();
} else if (name === undefined || name.startsWith("-")) {
  if (name === "--help") console.log(OTHERS);
  await import("./run.ts");
} else {
  console.error(`There is no benchmark named "${name}". ${OTHERS}`);
  process.exitCode = 2;
}
