import { Slots } from "../../../lib/async/slots.ts";
import { toError } from "../../../lib/error.ts";
import { KdcUnreachable, kerberosError, kerberosUnavailable } from "../../kerberos/errors.ts";
import type { Threads } from "../../threads.ts";
import { countAsLookup } from "../sockets/lookup.ts";
import type { ConfigFile } from "./config-file.ts";
import { program, type JobInput, type JobName, type JobOutput } from "./kerberos-jobs.ts";

/** The memory of the waiting jobs. A client can leave one behind with each connection. */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;
const JOB_BYTES = 2048;

/** Runs Kerberos jobs in their order, on a limited number of threads. */
export class JobQueue {
  readonly #threads: Threads;
  readonly #slots: Slots;
  readonly #config: Pick<ConfigFile, "ignored">;
  #bytes = 0;

  constructor(threads: Threads, count: number, config: Pick<ConfigFile, "ignored">) {
    this.#config = config;
    this.#threads = threads;
    this.#slots = new Slots(count);
  }

  /** A job is skipped if `signal` has aborted before its turn. */
  async run<Name extends JobName>(job: Name, input: JobInput<Name>, signal?: AbortSignal): Promise<JobOutput<Name>> {
    const buffers = Object.values(input).filter((value) => Buffer.isBuffer(value));
    const bytes = buffers.reduce((sum, { length }) => sum + length, JOB_BYTES);
    if (this.#bytes + bytes > WAITING_BYTES_MAX) throw kerberosUnavailable("too many Kerberos logins are waiting");
    this.#bytes += bytes;
    const output = await this.#slots
      .run(() => {
        signal?.throwIfAborted();
        return countAsLookup(this.#threads.run(program, { ...input, job }));
      })
      .catch((error: unknown) => ({ failure: toError(error).message, kind: "temporary" }));
    this.#bytes -= bytes;
    if (!("failure" in output)) return output as JobOutput<Name>;
    const { ignored } = this.#config;
    const failure = ignored === undefined ? output.failure : `${output.failure}; note ${ignored}`;
    if (output.kind === "kdc") throw new KdcUnreachable(failure);
    throw output.kind === "temporary" ? kerberosUnavailable(failure) : kerberosError(failure);
  }
}
