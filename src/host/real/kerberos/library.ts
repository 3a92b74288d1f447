import { basename } from "node:path";
import process from "node:process";
import { koffi, libcFunction, memoryFile } from "../system-calls.ts";
import { LibraryError, TICKET_EXPIRED } from "./failures.ts";
import { openLibrary } from "./open-library.ts";

/** The declarations of MIT's libgssapi_krb5 and of the libkrb5 that it links, and the handling of their memory. */

const FILE = "libgssapi_krb5.so.2";
const GSS_CODE = 1;
const MECHANISM_CODE = 2;
/** The other bits of a major status are remarks on the order of messages. */
const ERROR_BITS = 0xffff_0000;
const ROUTINE_ERROR_BITS = 0xff_0000;
const CREDENTIALS_EXPIRED = 11 << 16;

const DECLARATIONS = {
  importName: "uint gss_import_name(_Out_ uint *, GssBuffer *, void *type, _Out_ void **)",
  displayName: "uint gss_display_name(_Out_ uint *, void *, _Out_ GssBuffer *, void *type)",
  displayStatus: "uint gss_display_status(_Out_ uint *, uint, int kind, void *mech, uint *more, _Out_ GssBuffer *)",
  acquire: `uint gss_acquire_cred_from(_Out_ uint *, void *name, uint seconds, void *mechs, int usage, GssStore *,
    _Out_ void **, void *actualMechs, void *actualSeconds)`,
  inquire: "uint gss_inquire_cred(_Out_ uint *, void *, _Out_ void **name, _Out_ uint *seconds, void *, void *)",
  initiate: `uint gss_init_sec_context(_Out_ uint *, void *credentials, _Inout_ void **context, void *target, void *mech,
    uint flags, uint seconds, void *bindings, void *input, void *actualMech, _Out_ GssBuffer *, void *,
    _Out_ uint *lifetime)`,
  accept: `uint gss_accept_sec_context(_Out_ uint *, _Inout_ void **context, void *credentials, GssBuffer *,
    void *bindings, _Out_ void **client, void *mech, _Out_ GssBuffer *, void *flags, void *seconds, void *delegated)`,
  exportContext: "uint gss_export_sec_context(_Out_ uint *, _Inout_ void **, _Out_ GssBuffer *)",
  importContext: "uint gss_import_sec_context(_Out_ uint *, GssBuffer *, _Out_ void **)",
  wrap: "uint gss_wrap(_Out_ uint *, void *context, int encrypts, uint qop, GssBuffer *, void *, _Out_ GssBuffer *)",
  unwrap: "uint gss_unwrap(_Out_ uint *, void *context, GssBuffer *, _Out_ GssBuffer *, void *, void *)",
  releaseBuffer: "uint gss_release_buffer(_Out_ uint *, GssBuffer *)",
  releaseName: "uint gss_release_name(_Out_ uint *, void **)",
  releaseCredentials: "uint gss_release_cred(_Out_ uint *, void **)",
  deleteContext: "uint gss_delete_sec_context(_Out_ uint *, void **, void *)",

  begin: "int krb5_init_context(_Out_ void **)",
  beginWithProfile: "int krb5_init_context_profile(void *profile, int flags, _Out_ void **)",
  end: "void krb5_free_context(void *)",
  errorMessage: "void *krb5_get_error_message(void *, int)",
  freeErrorMessage: "void krb5_free_error_message(void *, void *)",
  defaultRealm: "int krb5_get_default_realm(void *, _Out_ void **)",
  freeDefaultRealm: "void krb5_free_default_realm(void *, void *)",
  hostRealms: "int krb5_get_host_realm(void *, str, _Out_ void **)",
  freeHostRealms: "int krb5_free_host_realm(void *, void *)",
  parsePrincipal: "int krb5_parse_name(void *, str, _Out_ void **)",
  freePrincipal: "void krb5_free_principal(void *, void *)",
  principalText: "int krb5_unparse_name(void *, void *, _Out_ void **)",
  freePrincipalText: "void krb5_free_unparsed_name(void *, void *)",
  openKeytab: "int krb5_kt_resolve(void *, str, _Out_ void **)",
  openDefaultKeytab: "int krb5_kt_default(void *, _Out_ void **)",
  beginKeys: "int krb5_kt_start_seq_get(void *, void *keytab, void *cursor)",
  nextKey: "int krb5_kt_next_entry(void *, void *keytab, void *entry, void *cursor)",
  endKeys: "int krb5_kt_end_seq_get(void *, void *keytab, void *cursor)",
  addKey: "int krb5_kt_add_entry(void *, void *keytab, void *entry)",
  freeKey: "int krb5_free_keytab_entry_contents(void *, void *entry)",
  closeKeytab: "int krb5_kt_close(void *, void *)",
  openCache: "int krb5_cc_resolve(void *, str, _Out_ void **)",
  openDefaultCache: "int krb5_cc_default(void *, _Out_ void **)",
  findCache: "int krb5_cc_cache_match(void *, void *principal, _Out_ void **)",
  cachePrincipal: "int krb5_cc_get_principal(void *, void *, _Out_ void **)",
  clearCache: "int krb5_cc_initialize(void *, void *, void *principal)",
  storeTicket: "int krb5_cc_store_cred(void *, void *, void *ticket)",
  destroyCache: "int krb5_cc_destroy(void *, void *)",
  closeCache: "int krb5_cc_close(void *, void *)",
  newOptions: "int krb5_get_init_creds_opt_alloc(void *, _Out_ void **)",
  setOutputCache: "int krb5_get_init_creds_opt_set_out_ccache(void *, void *options, void *cache)",
  freeOptions: "void krb5_get_init_creds_opt_free(void *, void *)",
  logIn: "int krb5_get_init_creds_keytab(void *, void *ticket, void *principal, void *keytab, int, str, void *options)",
  renew: "int krb5_get_renewed_creds(void *, void *ticket, void *principal, void *cache, str)",
  freeTicket: "void krb5_free_cred_contents(void *, void *)",
  getTicket: "int krb5_get_credentials(void *, int options, void *cache, void *wanted, _Out_ void **)",
  freeWholeTicket: "void krb5_free_creds(void *, void *)",
  openProfile: "long profile_init_path(str paths, _Out_ void **)",
  profile: "int krb5_get_profile(void *, _Out_ void **)",
  profileValues: "long profile_get_values(void *profile, str *names, _Out_ void **)",
  freeProfileValues: "void profile_free_list(void *)",
  releaseProfile: "void profile_release(void *)",
};

const POINTER_BYTES = 8;

type Name = keyof typeof DECLARATIONS;
export type Pointer = bigint | null;
/** A parameter through which a function returns a pointer. */
export type Handle = [Pointer];

interface GssBuffer {
  readonly length: number;
  readonly value: Pointer | Buffer;
}

interface Library {
  readonly functions: Readonly<Record<Name, (...parameters: unknown[]) => unknown>>;
  readonly principalNameType: Pointer;
  /** Kerberos alone, so that SPNEGO can't negotiate another. */
  readonly mechanisms: Pointer;
}

let loaded: Library | undefined;

function load(): Library {
  const ffi = koffi();
  const find = openLibrary(FILE);
  const constant = (name: string): Pointer => ffi.decode(find(name), "void *") as Pointer;
  ffi.struct("GssBuffer", { length: "size_t", value: "void *" });
  ffi.struct("GssSetting", { key: "str", value: "str" });
  ffi.struct("GssStore", { count: "uint", settings: "GssSetting *" });
  const library = ffi.load(FILE);
  const functions = Object.entries(DECLARATIONS).map(([name, declaration]) => [name, library.func(declaration)]);
  return {
    functions: Object.fromEntries(functions) as Library["functions"],
    principalNameType: constant("GSS_KRB5_NT_PRINCIPAL_NAME"),
    mechanisms: constant("gss_mech_set_krb5"),
  };
}

export function bufferOf(bytes: Buffer): GssBuffer {
  return { length: bytes.length, value: bytes };
}

function copyOf({ length, value }: GssBuffer): Buffer {
  return length === 0 ? Buffer.alloc(0) : Buffer.from(koffi().decode(value, "uint8_t", length) as Uint8Array);
}

export function stringAt(pointer: Pointer): string {
  return koffi().decode(pointer, "char", -1) as string;
}

/** The library calls of one job. They throw a LibraryError, and `close` releases all that they have allocated. */
export class Calls {
  readonly #releases: (() => unknown)[] = [];
  readonly #krb5Context: Handle = [null];
  readonly #settings: string;

  /** For the `krb5` calls, `settings` come before those of krb5.conf. The `gss` calls have contexts of their own. */
  constructor(settings = "") {
    this.#settings = settings;
  }

  /** It is loaded at the first call. */
  get library(): Library {
    return (loaded ??= load());
  }

  get #functions(): Library["functions"] {
    return this.library.functions;
  }

  /** Supplies the first parameter, which is the minor status. */
  gss(name: Name, ...parameters: unknown[]): void {
    const minor: [number] = [0];
    const major = Number(this.#functions[name].apply(undefined, [minor, ...parameters]));
    // A context must be complete after one token.
    if ((name === "unwrap" ? major & ERROR_BITS : major) === 0) return;
    const code = minor[0] | 0;
    const detail = code === 0 ? "" : this.#statusText(minor[0], MECHANISM_CODE);
    const status = (major & ROUTINE_ERROR_BITS) === CREDENTIALS_EXPIRED ? TICKET_EXPIRED : code;
    throw new LibraryError(
      status,
      /^(?:Success|Unknown .*|)$/.test(detail) ? this.#statusText(major, GSS_CODE) : detail,
    );
  }

  gssHandle(release: "releaseName" | "releaseCredentials" | "deleteContext"): Handle {
    const handle: Handle = [null];
    const parameters = release === "deleteContext" ? [[0], handle, null] : [[0], handle];
    this.#releases.push(() => handle[0] !== null && this.#functions[release].apply(undefined, parameters));
    return handle;
  }

  /** Returns a copy of the buffer that `fill` has the library allocate. */
  output(fill: (buffer: GssBuffer) => unknown): Buffer {
    const buffer: GssBuffer = { length: 0, value: null };
    this.#releases.push(() => this.#functions.releaseBuffer([0], buffer));
    fill(buffer);
    return copyOf(buffer);
  }

  /** Supplies the first parameter, which is the library's context. */
  krb5(name: Name, ...parameters: unknown[]): void {
    this.#check(this.status(name, parameters));
  }

  /** As `krb5`, but returns the function's error code. */
  status(name: Name, parameters: readonly unknown[]): unknown {
    if (this.#krb5Context[0] === null) {
      this.#begin();
      this.#releases.push(() => this.#functions.end(this.#krb5Context[0]));
    }
    return this.#functions[name].apply(undefined, [this.#krb5Context[0], ...parameters]);
  }

  /** The values of a setting in krb5.conf and the files that it includes. */
  settings(...path: string[]): string[] {
    const [profile, list]: [Handle, Handle] = [[null], [null]];
    this.krb5("profile", profile);
    this.#releases.push(() => this.#functions.releaseProfile(profile[0]));
    if (this.#functions.profileValues(profile[0], [...path, null], list) !== 0) return [];
    this.#releases.push(() => this.#functions.freeProfileValues(list[0]));
    const values: string[] = [];
    for (;;) {
      const value = koffi().decode(list[0], values.length * POINTER_BYTES, "str") as string | null;
      if (value === null) return values;
      values.push(value);
    }
  }

  /** For a function that returns an object through its last parameter. */
  krb5Object(name: Name, release: Name, parameter?: string | Pointer): Pointer {
    const handle: Handle = [null];
    if (parameter === undefined) this.krb5(name, handle);
    else this.krb5(name, parameter, handle);
    this.releaseLater(release, handle[0]);
    return handle[0];
  }

  releaseLater(release: Name, object: Pointer | Buffer): void {
    this.#releases.push(() => this.#functions[release](this.#krb5Context[0], object));
  }

  close(): void {
    for (const release of this.#releases.toReversed()) release();
  }

  #begin(): void {
    if (this.#settings === "") return this.#check(this.#functions.begin(this.#krb5Context));
    const [path, profile]: [string, Handle] = [memoryFile(Buffer.from(this.#settings)), [null]];
    this.#releases.push(() => libcFunction("int close(int)")(Number(basename(path))));
    this.#check(this.#functions.openProfile(`${path}:${process.env["KRB5_CONFIG"]}`, profile));
    this.#releases.push(() => this.#functions.releaseProfile(profile[0]));
    this.#check(this.#functions.beginWithProfile(profile[0], 0, this.#krb5Context));
  }

  #check(code: unknown): void {
    if (code === 0) return;
    const message = this.#functions.errorMessage(this.#krb5Context[0], code) as Pointer;
    this.releaseLater("freeErrorMessage", message);
    throw new LibraryError(Number(code), stringAt(message));
  }

  #statusText(status: number, kind: number): string {
    return this.output((text) => this.#functions.displayStatus([0], status, kind, null, [0], text)).toString();
  }
}
