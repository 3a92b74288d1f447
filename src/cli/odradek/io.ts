/** A command's output, injected so that commands can be tested without a process. */
export interface CommandIo {
  readonly out: (line: string) => void;
  readonly err: (line: string) => void;
}

/** Like most tools, we exit with 2 on a usage error. */
export const ExitCode = { ok: 0, failed: 1, usage: 2 } as const;
