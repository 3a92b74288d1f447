import { BaseSequencer, type TestSpecification } from "vitest/node";

export const LONGEST_IN_RELEASE = ["test/twins/twins.test.ts", "test/interop/client-matrix.test.ts"];

function rankOf({ moduleId }: TestSpecification): number {
  const rank = LONGEST_IN_RELEASE.findIndex((path) => moduleId.endsWith(path));
  return rank < 0 ? LONGEST_IN_RELEASE.length : rank;
}

/** Starts the longest files first, whatever their suites, so that none runs alone at the end. */
export class LongestFirst extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return Promise.resolve(files.toSorted((a, b) => rankOf(a) - rankOf(b) || a.moduleId.localeCompare(b.moduleId)));
  }
}
