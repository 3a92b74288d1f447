import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { installConfluentKafka, PYTHON } from "../support/client-matrix/drivers/python.ts";
import { examplesOf, missingLine, pagesInReadingOrder, type Example } from "../support/harness/docs-examples.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { ReaderMachine, type Terminal } from "./reader-machine.ts";

const hasTools = (await run("bash", ["-ec", "hash kcat curl jq; unshare -rn ip link set lo up"])).code === 0;
if (!hasTools) reportSkipped("the manual's examples, which need kcat, curl, jq and a network namespace (unshare -rn)");
const pythonPath = hasTools ? await installConfluentKafka() : undefined;

export const canFollowManual = pythonPath !== undefined;

/**
 * Declares a test for each example of a manual's README, start/ and develop/. The tests run in order, in one clone of
 * this checkout. `mayFail` has examples as PAGE:LINE. They still run, since later ones may need what they do.
 */
export function followManual(read: (page: string) => string, mayFail = new Set<string>()): () => ReaderMachine {
  let machine: ReaderMachine;

  beforeAll(async () => {
    machine = new ReaderMachine();
    await machine.install();
  }, 300_000);
  afterAll(() => machine.close());

  for (const page of pagesInReadingOrder(read)) {
    const examples = examplesOf(read(page)).map((example) => ({ ...example, name: `${page}:${example.line}` }));
    if (examples.length === 0) continue;

    describe(`reads ${page}`, () => {
      const foreground: Terminal[] = [];
      afterAll(async () => {
        for (const terminal of foreground) await terminal.stop("SIGINT");
      });

      for (const example of examples)
        test(`the ${example.language} block at ${example.name}`, async ({ skip }) => {
          const terminal = start(machine, example);
          if (example.runsUntilInterrupted) foreground.push(terminal);
          try {
            await expectShownOutput(terminal, example);
          } catch (error) {
            skip(mayFail.has(example.name), "it fails, as its upgrade step says");
            throw error;
          }
        });
    });
  }
  return () => machine;
}

function start(machine: ReaderMachine, { language, text, downloads }: Example): Terminal {
  if (downloads) return machine.online(text);
  if (language === "js") return machine.shell('echo "$1" > example.mjs; node example.mjs', text);
  if (language === "python") return machine.shell(`PYTHONPATH='${pythonPath}' ${PYTHON} -c "$1"`, text);
  // The installation has run this line.
  return machine.shell(text.replace(/^npm ci\n/, ""));
}

async function expectShownOutput(terminal: Terminal, { runsUntilInterrupted, shownOutput }: Example): Promise<void> {
  if (runsUntilInterrupted) return untilPrinted(terminal, shownOutput);
  const printed = await outputOf(terminal);
  expect(missingLine(shownOutput, printed), `It printed:\n${printed}`).toBeUndefined();
}

export async function outputOf(terminal: Terminal, expectedCode = 0): Promise<string> {
  const code = await terminal.ended;
  if (code !== expectedCode) throw new Error(`It exited with ${code}:\n${terminal.output}`);
  return terminal.output;
}

export async function untilPrinted(terminal: Terminal, shown: string): Promise<void> {
  await eventually(`the output ${shown}`, () => {
    if (!terminal.running) throw new Error(`It has exited:\n${terminal.output}`);
    return missingLine(shown, terminal.output) === undefined;
  });
}
