import type { Exception } from "./exceptions.ts";

export interface Outcome {
  /** Those that ran. */
  readonly tests: readonly { readonly title: string; readonly failure: string | undefined }[];
  readonly hasOtherError: boolean;
  readonly output: string;
}

/** What is wrong with the run of one file, given the exceptions for it. */
export function problemsOf({ tests, hasOtherError }: Outcome, exceptions: readonly Exception[]): string[] {
  const problems: string[] = [];
  if (tests.length === 0) problems.push("No test ran");
  if (hasOtherError) problems.push("Something failed outside the tests");
  const unused = new Set(exceptions.filter(({ mayPass }) => !mayPass));
  for (const { title, failure } of tests) {
    if (failure === undefined) continue;
    const exception = exceptions.find((one) => title.includes(one.title) && one.failure.test(failure));
    if (exception === undefined) problems.push(`"${title}" failed: ${failure}`);
    else unused.delete(exception);
  }
  for (const { title } of unused) problems.push(`"${title}" does not fail as its exception says`);
  return problems;
}
