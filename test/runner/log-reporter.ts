import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import type { UserConsoleLog } from "vitest";
import type { Reporter, TestModule } from "vitest/node";

/** The scripts in .ci set it, and list the slowest files of all their runs of vitest together. */
const SCRIPT_LOGS = process.env["ODRADEK_TEST_LOGS"];
const LOGS = SCRIPT_LOGS ?? join(import.meta.dirname, "../../.cache/logs/test");
const SLOWEST_COUNT = 10;

function secondsOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic();
  return (collectDuration + duration) / 1000;
}

function timeLine(file: TestModule): string {
  return `${secondsOf(file).toFixed(1).padStart(7)} s  ${file.relativeModuleId}\n`;
}

/** Records how long each test file takes, and keeps the errors and output of those that fail. */
export class LogReporter implements Reporter {
  readonly #output: UserConsoleLog[] = [];
  #hasFailures = false;
  readonly #suiteCommand: string;

  /** With a path, `suiteCommand` repeats a file as this run does. */
  constructor(suiteCommand: string) {
    this.#suiteCommand = suiteCommand;
  }

  onUserConsoleLog(log: UserConsoleLog): void {
    this.#output.push(log);
  }

  onTestModuleEnd(file: TestModule): void {
    if (SCRIPT_LOGS !== undefined) appendFileSync(join(SCRIPT_LOGS, "times.txt"), timeLine(file));
    if (file.state() === "failed") this.#keepLog(file);
  }

  onTestRunEnd(files: readonly TestModule[]): void {
    // A file whose worker has died never ends.
    for (const file of files) if (["queued", "pending"].includes(file.state())) this.#keepLog(file);
    if (SCRIPT_LOGS !== undefined) return;
    const slowest = files.toSorted((a, b) => secondsOf(b) - secondsOf(a)).slice(0, SLOWEST_COUNT);
    if (files.length > SLOWEST_COUNT) console.log(`Slowest files:\n${slowest.map(timeLine).join("")}`);
    if (this.#hasFailures) console.log(`The logs of the failed files are in ${LOGS}`);
  }

  #keepLog(file: TestModule): void {
    const parts = [file, ...file.children.allSuites(), ...file.children.allTests()];
    const failures = parts.flatMap((part) => {
      const errors = part.type === "test" ? (part.result().errors ?? []) : part.errors();
      const name = part.type === "module" ? part.relativeModuleId : part.fullName;
      return errors.map(
        ({ message, diff = "", stack = "" }) => `FAIL ${name}\n${message}\n${String(diff)}\n${stack}\n\n`,
      );
    });
    const ids = new Set(parts.map(({ id }) => id));
    const output = this.#output.filter(({ taskId = "" }) => ids.has(taskId)).map(({ content }) => content);
    mkdirSync(LOGS, { recursive: true });
    writeFileSync(join(LOGS, `${file.relativeModuleId.replaceAll("/", "_")}.log`), [...failures, ...output].join(""));
    this.#hasFailures = true;
    if (SCRIPT_LOGS !== undefined)
      appendFileSync(join(SCRIPT_LOGS, "repeat.txt"), `To repeat: ${this.#suiteCommand} ${file.relativeModuleId}\n`);
  }
}
