import { randomUUID } from "node:crypto";
import { isOperational, toError } from "../../../lib/error.ts";
import { parsePrincipal } from "../../../lib/java/kerberos-rules.ts";
import { formatAddress, parseAddress } from "../../../lib/network/address.ts";
import type { KerberosContext, KerberosService, KerberosTarget } from "../../kerberos.ts";
import { isKerberosUnavailable, KdcUnreachable, kerberosUnavailable } from "../../kerberos/errors.ts";
import { canonicalNames, principalHost } from "../../kerberos/principal-host.ts";
import type { ThreadProgram } from "../../threads.ts";
import { koffi } from "../system-calls.ts";
import { explaining, isUnknownServer, isUnreachable, lacksKey, LibraryError } from "./failures.ts";
import { openKeytab, ownKeys } from "./keytab.ts";
import { bufferOf, Calls, stringAt, type Handle, type Pointer } from "./library.ts";
import { SystemNames } from "./name-service.ts";

/** The calls of the Kerberos library. They block, and keep no handle, so that any thread can run the next one. */

const Usage = { initiate: 1, accept: 2 };
const INTEGRITY_FLAG = 32;
const ONLY_CACHED = 2;
const KDC_PORT = 88;
/** `krb5_creds` has 120 bytes. */
const Ticket = { bytes: 256, client: 8, server: 16 };
/** The words that turn a setting off. */
const FALSE_IN_JAVA = /^(?:false|no)$/i;
const FALSE_IN_LIBRARY = /^(?:n|no|false|nil|0|off)$/i;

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

/** What a ticket cache holds. */
export interface Login extends Lifetime {
  readonly realm: string;
}

export interface ServerName {
  /** `service/host` */
  readonly name: string;
  /** Empty if krb5.conf names none. */
  readonly realm: string;
}

type Initiated = KerberosContext & Lifetime;
type TicketRequest = TicketCache & { readonly server: string };

const jobs = {
  checkService(calls: Calls, acceptor: Acceptor): { defaultRealm: string } {
    acceptorCredentials(calls, acceptor);
    return { defaultRealm: defaultRealm(calls) };
  },

  accept(calls: Calls, input: Acceptor & { readonly token: Buffer }): KerberosContext {
    const credentials = acceptorCredentials(calls, input);
    return explaining(`accept a ticket as ${input.principal}`, () => {
      const [context, client] = [calls.gssHandle("deleteContext"), calls.gssHandle("releaseName")];
      const token = calls.output((reply) =>
        calls.gss("accept", context, credentials, bufferOf(input.token), null, client, null, reply, null, null, null),
      );
      return { token, principal: textOf(calls, client), state: exported(calls, context) };
    });
  },

  /** As `kinit -k`. The cache keeps its tickets if this fails. */
  logIn(calls: Calls, input: Pick<TicketCache, "cache"> & KerberosService): Login {
    explaining(`log in as ${input.principal} with ${input.keytab ?? "the default keytab"}`, () => {
      const own = ownKeys(calls, input);
      try {
        logInWith(calls, input, openKeytab(calls, input.keytab));
      } catch (error) {
        if (!own.isAmbiguous || !lacksKey(error)) throw error;
        logInWith(calls, input, own.keytab);
      }
    });
    return jobs.readCache(calls, { principal: undefined, cache: input.cache });
  },

  /** As `kinit -R`. */
  renewCache(calls: Calls, input: TicketCache): Login {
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

  readCache(calls: Calls, input: TicketCache & Pick<KerberosService, "origin">): Login {
    const { remainingMs, principal } = clientCredentials(calls, input);
    return { remainingMs, realm: parsePrincipal(principal)?.realm ?? "" };
  },

  canonicalNames(_calls: Calls, { host }: { readonly host: string }): { names: string[] } {
    return { names: canonicalNames(host, new SystemNames()) };
  },

  nameServer(calls: Calls, target: KerberosTarget): ServerName {
    const names = new SystemNames();
    const [setting = ""] = calls.settings("libdefaults", "dns_canonicalize_hostname");
    const host = principalHost(target, names, !FALSE_IN_JAVA.test(setting));
    const needsName = target.canonicalizes === "any" || !target.host.includes(".");
    if (needsName && names.unanswered.has(target.host))
      throw kerberosUnavailable(`cannot look up ${target.host}: the name server does not respond`);
    return { name: `${target.service}/${host}`, realm: realmOf(calls, host) };
  },

  configuredKdcs(
    calls: Calls,
    input: { readonly realm: string },
  ): { realm: string; lines: string[]; usesDns: boolean } {
    const realm = input.realm || defaultRealm(calls);
    const lines = calls.settings("realms", realm, "kdc");
    const [setting = ""] = ["dns_lookup_kdc", "dns_fallback"].flatMap((key) => calls.settings("libdefaults", key));
    return { realm, lines, usesDns: lines.length === 0 && !FALSE_IN_LIBRARY.test(setting) };
  },

  /** One name may stand for several KDCs. A proxy's URL or a socket's path stays as it is. */
  kdcAddresses(_calls: Calls, { kdcs }: { readonly kdcs: readonly string[] }): { addresses: string[] } {
    const names = new SystemNames();
    const addresses = kdcs.flatMap((kdc) => {
      const address = kdc.includes("/") ? undefined : parseAddress(kdc);
      if (address === undefined) return kdc;
      return names.addressesOf(address.host).map((host) => formatAddress({ host, port: address.port ?? KDC_PORT }));
    });
    return { addresses: [...new Set(addresses)] };
  },

  /** Asks the KDC for a ticket, unless the cache has one. */
  requestTicket(calls: Calls, input: TicketRequest): Initiated {
    const held = explaining(`get a ticket for ${input.server}`, () => fetchTicket(calls, input));
    if (held === undefined) return initiate(calls, input);
    // The next login must fetch the ticket again.
    return { ...initiate(calls, { ...held, server: input.server }), remainingMs: 0 };
  },

  /** Never waits for a KDC. A ticket goes missing when another login replaces the cache's content. */
  useTicket(calls: Calls, input: TicketRequest): Initiated | { isMissing: true } {
    return isCached(calls, input) ? initiate(calls, input) : { isMissing: true };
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
  readonly kind: "final" | "temporary" | "kdc";
}

export const program: ThreadProgram<
  { readonly job: JobName; readonly settings?: string } & Pick<KerberosService, "origin">,
  JobOutput<JobName> | JobFailure
> = {
  module: new URL("./kerberos-jobs.js", import.meta.url),
  run(input) {
    const calls = new Calls(input.settings);
    try {
      return explaining("use Kerberos", () => jobs[input.job](calls, input as never));
    } catch (error) {
      if (!isOperational(error)) throw error;
      const failure = toError(error).message;
      if (isKerberosUnavailable(error)) return { failure, kind: error instanceof KdcUnreachable ? "kdc" : "temporary" };
      return { failure: input.origin === undefined ? failure : `${failure} (${input.origin})`, kind: "final" };
    } finally {
      calls.close();
    }
  },
};

/**
 * The acceptor has no name, because only then does the library try every key, whatever version and name the ticket gives. Its
 * keytab has no keys but the principal's.
 */
function acceptorCredentials(calls: Calls, acceptor: Acceptor): Pointer {
  const { principal, keytab = "the default keytab", replayFile } = acceptor;
  return explaining(`serve as ${principal} with ${keytab}`, () =>
    acquire(calls, undefined, Usage.accept, { keytab: ownKeys(calls, acceptor).name, rcache: `file2:${replayFile}` }),
  );
}

function logInWith(calls: Calls, input: Pick<TicketCache, "cache"> & KerberosService, keytab: Pointer): void {
  const principal = calls.krb5Object("parsePrincipal", "freePrincipal", input.principal);
  const options = calls.krb5Object("newOptions", "freeOptions");
  calls.krb5("setOutputCache", options, openCache(calls, input));
  calls.krb5("logIn", newTicket(calls), principal, keytab, 0, null, options);
}

function realmOf(calls: Calls, host: string): string {
  const realms = explaining(`find the realm of ${host}`, () => calls.krb5Object("hostRealms", "freeHostRealms", host));
  return (koffi().decode(realms, "str") as string) || defaultRealm(calls);
}

function initiate(calls: Calls, input: TicketRequest): Initiated {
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
}

/**
 * Puts a ticket where GSS-API will find it, since that would ask the KDC without the job's settings. If the client's cache is
 * read-only, it returns another that holds the ticket.
 */
function fetchTicket(calls: Calls, input: TicketRequest): TicketCache | undefined {
  try {
    const { client, ticket } = getTicket(calls, input, 0);
    return isCached(calls, input) ? undefined : holdTicket(calls, client, ticket);
  } catch (error) {
    if (!(error instanceof LibraryError) || isUnreachable(error) || isUnknownServer(error)) throw error;
    // GSS-API may have tickets that this call does not see, as with gssproxy. If not, it reports the same failure.
    return undefined;
  }
}

function isCached(calls: Calls, input: TicketRequest): boolean {
  try {
    getTicket(calls, input, ONLY_CACHED);
    return true;
  } catch (error) {
    if (error instanceof LibraryError) return false;
    throw error;
  }
}

function getTicket(calls: Calls, input: TicketRequest, options: number): { client: Pointer; ticket: Pointer } {
  const client = calls.krb5Object("parsePrincipal", "freePrincipal", clientCredentials(calls, input).principal);
  const wanted = Buffer.alloc(Ticket.bytes);
  wanted.writeBigUInt64LE(client ?? 0n, Ticket.client);
  wanted.writeBigUInt64LE(calls.krb5Object("parsePrincipal", "freePrincipal", input.server) ?? 0n, Ticket.server);
  const cache =
    input.cache === undefined ? calls.krb5Object("findCache", "closeCache", client) : openCache(calls, input);
  const ticket: Handle = [null];
  calls.krb5("getTicket", options, cache, wanted, ticket);
  calls.releaseLater("freeWholeTicket", ticket[0]);
  return { client, ticket: ticket[0] };
}

/** A cache that lasts until the job ends. */
function holdTicket(calls: Calls, client: Pointer, ticket: Pointer): TicketCache {
  const name = `MEMORY:${randomUUID()}`;
  const cache = calls.krb5Object("openCache", "destroyCache", name);
  calls.krb5("clearCache", cache, client);
  calls.krb5("storeTicket", cache, ticket);
  return { principal: undefined, cache: name };
}

function clientCredentials(calls: Calls, input: TicketCache): Lifetime & { credentials: Pointer; principal: string } {
  const isFile = input.cache !== undefined && !input.cache.startsWith("MEMORY:");
  return explaining(isFile ? `use the ticket cache ${input.cache}` : "use the ticket cache", () => {
    const credentialsOf = (principal: string | undefined): ReturnType<typeof clientCredentials> => {
      const credentials = acquire(calls, principal, Usage.initiate, { ccache: input.cache });
      return { credentials, ...describe(calls, credentials) };
    };
    try {
      return credentialsOf(input.principal);
    } catch (error) {
      if (input.principal === undefined || !(error instanceof LibraryError)) throw error;
      // Java ignores the case of the principal here too.
      const found = credentialsOf(undefined);
      const wanted = input.principal.includes("@") ? input.principal : `${input.principal}@${defaultRealm(calls)}`;
      if (found.principal.toLowerCase() !== wanted.toLowerCase()) throw error;
      return found;
    }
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

function defaultRealm(calls: Calls): string {
  try {
    return stringAt(calls.krb5Object("defaultRealm", "freeDefaultRealm"));
  } catch (error) {
    if (error instanceof LibraryError) return "";
    throw error;
  }
}

function openCache(calls: Calls, { cache }: Pick<TicketCache, "cache">): Pointer {
  return calls.krb5Object(cache === undefined ? "openDefaultCache" : "openCache", "closeCache", cache);
}

function newTicket(calls: Calls): Buffer {
  const ticket = Buffer.alloc(Ticket.bytes);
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
