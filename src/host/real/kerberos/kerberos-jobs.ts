import { closeSync, openSync, readSync } from "node:fs";
import process from "node:process";
import { isOperational, plainMessage, toError } from "../../../lib/error.ts";
import { parsePrincipal } from "../../../lib/java/kerberos-rules.ts";
import type { KerberosContext, KerberosService, KerberosTarget } from "../../kerberos.ts";
import { isKerberosUnavailable, kerberosError } from "../../kerberos/errors.ts";
import type { ThreadProgram } from "../../threads.ts";
import { koffi } from "../system-calls.ts";
import { explaining, lacksKey, LibraryError, NO_KEYTAB_ADVICE } from "./failures.ts";
import { principalHost } from "./host-name.ts";
import { bufferOf, Calls, stringAt, type Handle, type Pointer } from "./library.ts";

/** The calls of the Kerberos library. They block, and keep no handle, so that any thread can run the next one. */

const Usage = { initiate: 1, accept: 2 };
const INTEGRITY_FLAG = 32;
const KEYTAB_MAGIC = 5;
/** `krb5_creds` has 120 bytes. */
const TICKET_BYTES = 256;

export interface TicketCache {
  readonly principal: string | undefined;
  /** Undefined for the user's default. */
  readonly cache: string | undefined;
}

interface Acceptor extends KerberosService {
  readonly replayFile: string;
}

interface Message {
  readonly state: Buffer;
  readonly bytes: Buffer;
}

interface Lifetime {
  readonly remainingMs: number;
}

const jobs = {
  checkService(calls: Calls, acceptor: Acceptor): { defaultRealm: string } {
    acceptorCredentials(calls, acceptor);
    return { defaultRealm: defaultRealm(calls) };
  },

  accept(calls: Calls, input: Acceptor & { readonly token: Buffer }): KerberosContext {
    const credentials = acceptorCredentials(calls, input);
    return explaining(`accept a ticket as ${input.principal}`, () => {
      try {
        return acceptTicket(calls, credentials, input.token).context;
      } catch (error) {
        if (!lacksKey(error)) throw error;
        // Keytabs from ktutil often have a wrong key version, which Java ignores. The library ignores it only if the
        // acceptor has no name, so the principal is checked here.
        const { context, server } = acceptTicket(
          calls,
          acquire(calls, undefined, Usage.accept, storeOf(input)),
          input.token,
        );
        if (server !== describe(calls, credentials).principal) throw error;
        return context;
      }
    });
  },

  /** As `kinit -k`. The cache keeps its tickets if this fails. */
  logIn(calls: Calls, input: TicketCache & KerberosService): Lifetime {
    const keytabName = checkedKeytab(input.keytab);
    return explaining(`log in as ${input.principal} with ${input.keytab ?? "the default keytab"}`, () => {
      const principal = calls.krb5Object("parsePrincipal", "freePrincipal", input.principal);
      const keytab = keytabName === undefined ? null : calls.krb5Object("openKeytab", "closeKeytab", keytabName);
      const options = calls.krb5Object("newOptions", "freeOptions");
      calls.krb5("setOutputCache", options, openCache(calls, input));
      calls.krb5("logIn", newTicket(calls), principal, keytab, 0, null, options);
      return jobs.readCache(calls, input);
    });
  },

  /** As `kinit -R`. */
  renewCache(calls: Calls, input: TicketCache): Lifetime {
    return explaining("renew the ticket in the ticket cache", () => {
      const cache = openCache(calls, input);
      const principal = calls.krb5Object("cachePrincipal", "freePrincipal", cache);
      const ticket = newTicket(calls);
      calls.krb5("renew", ticket, principal, cache, null);
      calls.krb5("clearCache", cache, principal);
      calls.krb5("storeTicket", cache, ticket);
      return jobs.readCache(calls, input);
    });
  },

  readCache(calls: Calls, input: TicketCache): Lifetime {
    return { remainingMs: clientCredentials(calls, input).remainingMs };
  },

  nameServer(calls: Calls, input: TicketCache & KerberosTarget): { server: string } {
    const host = principalHost(input);
    const realms = explaining(`find the realm of ${host}`, () =>
      calls.krb5Object("hostRealms", "freeHostRealms", host),
    );
    const mapped = koffi().decode(realms, "str") as string;
    const realm = mapped || defaultRealm(calls) || parsePrincipal(clientCredentials(calls, input).principal)?.realm;
    return { server: `${input.service}/${host}@${realm ?? ""}` };
  },

  initiate(calls: Calls, input: TicketCache & { readonly server: string }): KerberosContext & Lifetime {
    const { credentials, principal } = clientCredentials(calls, input);
    return explaining(`get a ticket for ${input.server}`, () => {
      const [context, server] = [calls.gssHandle("deleteContext"), nameOf(calls, input.server)];
      const seconds = [0];
      const token = calls.output((out) =>
        calls.gss(
          "initiate",
          credentials,
          context,
          server,
          null,
          INTEGRITY_FLAG,
          0,
          null,
          null,
          null,
          out,
          null,
          seconds,
        ),
      );
      return { token, principal, state: exported(calls, context), remainingMs: Number(seconds[0]) * 1000 };
    });
  },

  wrap(calls: Calls, { state, bytes }: Message): { bytes: Buffer } {
    return explaining("sign a GSSAPI message", () => ({
      bytes: calls.output((out) => calls.gss("wrap", imported(calls, state), 0, 0, bufferOf(bytes), null, out)),
    }));
  },

  unwrap(calls: Calls, { state, bytes }: Message): { bytes: Buffer } {
    return explaining("verify the peer's GSSAPI message", () => ({
      bytes: calls.output((out) => calls.gss("unwrap", imported(calls, state), bufferOf(bytes), out, null, null)),
    }));
  },
};

export type JobName = keyof typeof jobs;
export type JobInput<Name extends JobName> = Parameters<(typeof jobs)[Name]>[1];
export type JobOutput<Name extends JobName> = ReturnType<(typeof jobs)[Name]>;

export interface JobFailure {
  readonly failure: string;
  readonly isTemporary: boolean;
}

export const program: ThreadProgram<{ readonly job: JobName }, JobOutput<JobName> | JobFailure> = {
  module: new URL("./kerberos-jobs.js", import.meta.url),
  run(input) {
    let calls: Calls | undefined;
    try {
      calls = new Calls();
      return jobs[input.job](calls, input as never);
    } catch (error) {
      if (!isOperational(error)) throw error;
      return { failure: toError(error).message, isTemporary: isKerberosUnavailable(error) };
    } finally {
      calls?.close();
    }
  },
};

/** `server` is the principal whose key has decrypted the ticket. */
function acceptTicket(
  calls: Calls,
  credentials: Pointer,
  ticket: Buffer,
): { context: KerberosContext; server: string } {
  const context = calls.gssHandle("deleteContext");
  const [client, server] = [calls.gssHandle("releaseName"), calls.gssHandle("releaseName")];
  const token = calls.output((reply) =>
    calls.gss("accept", context, credentials, bufferOf(ticket), null, client, null, reply, null, null, null),
  );
  calls.gss("inquireContext", context[0], null, server, null, null, null, null, null);
  return {
    server: textOf(calls, server),
    context: { token, principal: textOf(calls, client), state: exported(calls, context) },
  };
}

function acceptorCredentials(calls: Calls, acceptor: Acceptor): Pointer {
  const { principal, keytab = "the default keytab" } = acceptor;
  return explaining(`serve as ${principal} with ${keytab}`, () =>
    acquire(calls, principal, Usage.accept, storeOf(acceptor)),
  );
}

function storeOf({ keytab, replayFile }: Acceptor): Record<string, string | undefined> {
  return { keytab: checkedKeytab(keytab), rcache: `file2:${replayFile}` };
}

function clientCredentials(calls: Calls, input: TicketCache): Lifetime & { credentials: Pointer; principal: string } {
  const isFile = input.cache !== undefined && !input.cache.startsWith("MEMORY:");
  return explaining(isFile ? `use the ticket cache ${input.cache}` : "use the ticket cache", () => {
    const credentials = acquire(calls, input.principal, Usage.initiate, { ccache: input.cache });
    return { credentials, ...describe(calls, credentials) };
  });
}

function describe(calls: Calls, credentials: Pointer): Lifetime & { principal: string } {
  const [name, seconds] = [calls.gssHandle("releaseName"), [0]];
  calls.gss("inquire", credentials, name, seconds, null, null);
  return { principal: textOf(calls, name), remainingMs: Number(seconds[0]) * 1000 };
}

function acquire(
  calls: Calls,
  principal: string | undefined,
  usage: number,
  store: Readonly<Record<string, string | undefined>>,
): Pointer {
  const settings = Object.entries(store).flatMap(([key, value]) => (value === undefined ? [] : { key, value }));
  const name = principal === undefined ? null : nameOf(calls, principal);
  const credentials = calls.gssHandle("releaseCredentials");
  const from = settings.length === 0 ? null : { count: settings.length, settings };
  calls.gss("acquire", name, 0, calls.library.mechanisms, usage, from, credentials, null, null);
  return credentials[0];
}

/** The library reports a keytab that it can't read as one without keys, and another kind of file as a wrong password. */
function checkedKeytab(path: string | undefined): string | undefined {
  if (path === undefined) return undefined;
  const magic = Buffer.alloc(1);
  try {
    const file = openSync(path, "r");
    try {
      readSync(file, magic);
    } finally {
      closeSync(file);
    }
  } catch (error) {
    throw kerberosError(
      `cannot read the keytab ${path} as user ${process.getuid?.()}: ${plainMessage(toError(error))}`,
    );
  }
  if (magic[0] !== KEYTAB_MAGIC) throw kerberosError(`cannot use the keytab ${path}: ${NO_KEYTAB_ADVICE}`);
  return `FILE:${path}`;
}

function defaultRealm(calls: Calls): string {
  try {
    return stringAt(calls.krb5Object("defaultRealm", "freeDefaultRealm"));
  } catch (error) {
    if (error instanceof LibraryError) return "";
    throw error;
  }
}

function openCache(calls: Calls, { cache }: TicketCache): Pointer {
  return calls.krb5Object(cache === undefined ? "openDefaultCache" : "openCache", "closeCache", cache);
}

function newTicket(calls: Calls): Buffer {
  const ticket = Buffer.alloc(TICKET_BYTES);
  calls.releaseLater("freeTicket", ticket);
  return ticket;
}

function nameOf(calls: Calls, principal: string): Pointer {
  const name = calls.gssHandle("releaseName");
  calls.gss("importName", bufferOf(Buffer.from(principal)), calls.library.principalNameType, name);
  return name[0];
}

function textOf(calls: Calls, [name]: Handle): string {
  return calls.output((text) => calls.gss("displayName", name, text, null)).toString();
}

function exported(calls: Calls, context: Handle): Buffer {
  return calls.output((state) => calls.gss("exportContext", context, state));
}

function imported(calls: Calls, state: Buffer): Pointer {
  const context = calls.gssHandle("deleteContext");
  calls.gss("importContext", bufferOf(state), context);
  return context[0];
}
