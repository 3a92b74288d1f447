import { OperationalError } from "../../lib/error.ts";
import type { Host } from "../host.ts";
import type { ClientTls, TlsCredentials } from "../tls.ts";
import { within } from "../wait.ts";
import { canBeReread, RELOAD_CHECK_MS, Reloader } from "./reloader.ts";
import { dateProblem, parseCertificates } from "./trust.ts";

/** A disk that hangs must not keep a client from connecting with the credentials that it has. */
const WAIT_MS_MAX = 500;

export type StoresHost = Pick<Host, "disk" | "tls" | "clock" | "timers" | "log">;

export interface ClientStores {
  /** The prefix of their configs, for the log. */
  readonly name: string;
  readonly paths: readonly string[];
  readonly verifiesHostName: boolean;
  readonly load: () => Promise<TlsCredentials>;
}

/** Credentials that follow their files whenever they are refreshed, and need no closing. Rejects like `load`. */
export async function followStores(
  host: StoresHost,
  { name, paths, verifiesHostName, load }: ClientStores,
): Promise<ClientTls> {
  const { clock, disk, log, timers } = host;
  if (paths.length === 0 || !(await canBeReread(disk, paths))) return { credentials: await load(), verifiesHostName };
  const reloader = await Reloader.start<TlsCredentials>({
    host,
    log,
    fields: { stores: name },
    isOnDemand: true,
    inputs: () => ({ settings: "", paths }),
    load: async (previous) => {
      const next = await load();
      if (previous !== undefined) requireNoWorseDates(previous, next, clock.wallMs());
      return next;
    },
  });
  let dueMs = clock.monotonicMs() + RELOAD_CHECK_MS;
  let checked = Promise.resolve();
  const check = async (): Promise<void> => {
    const beganMs = clock.monotonicMs();
    dueMs = Infinity;
    await reloader.refresh();
    dueMs = beganMs + RELOAD_CHECK_MS;
  };
  return {
    get credentials() {
      return reloader.current;
    },
    verifiesHostName,
    refresh: () => {
      if (clock.monotonicMs() >= dueMs) checked = within(timers, WAIT_MS_MAX, check());
      return checked;
    },
  };
}

function requireNoWorseDates(previous: TlsCredentials, next: TlsCredentials, wallMs: number): void {
  const [before, after] = [previous, next].map(({ identity }) => {
    const [own] = parseCertificates(identity?.chain);
    return own && dateProblem(own, wallMs);
  });
  if (before === undefined && after !== undefined)
    throw new OperationalError("ERR_TLS_EXPIRED", `${next.identity?.keyStore?.name}: its ${after}`);
}
