import { readFileSync } from "node:fs";
import { expect } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { storedSite } from "./stored-site.ts";

export const lines = (text: string) => text.trimEnd().split("\n").toSorted();

/** The releases printed aborted and undecided records like any other. */
export const withoutMarks = (jsonLines: string) => jsonLines.replaceAll(/,"transaction":"\w+"/g, "");

/** A fixture's site for today's programs, with what its release printed about it. */
export async function unpacked(fixture: string) {
  const site = await storedSite(packageRoot);
  await site.unpack(fixture);
  const expected = JSON.parse(
    readFileSync(site.at("expected.json"), "utf8").replaceAll(/localhost:\d+/g, site.bootstrap),
  );
  const areCertificatesEarly = Date.now() < expected.writtenMs;
  if (areCertificatesEarly) site.removeCertificates();
  const json = async (line: string) => JSON.parse(await site.odradek(`${line} --json`));
  const expectSame = async (queries: readonly string[]): Promise<void> => {
    for (const line of queries) expect(await json(line), `odradek ${line}`).toMatchObject(expected[line]);
  };
  return { ...site, json, expected, expectSame, records: lines(expected.records) };
}
