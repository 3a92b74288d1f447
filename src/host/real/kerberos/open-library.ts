import { dirname } from "node:path";
import { kerberosError } from "../../kerberos/errors.ts";
import { koffi } from "../system-calls.ts";
import { missingLibrary } from "./failures.ts";

/**
 * Node exports its own OpenSSL, to which a library that is loaded in the usual way binds. RHEL 8's is built for OpenSSL 1.1,
 * and then crashes. With RTLD_DEEPBIND, a library prefers those that it links.
 */

const RTLD_NOW = 2;
const RTLD_DEEPBIND = 8;
/** They use OpenSSL too. The library would load them in the usual way, unless they are loaded already. */
const PLUGINS = ["preauth/pkinit.so", "preauth/spake.so", "tls/k5tls.so"];
/** Every allocator has this function. `malloc` would not do, because its address is that of a stub in Node. */
const ALLOCATOR = "memalign";
/** `Dl_info` has four pointers, and the first is to the file's name. */
const FILE_INFO_BYTES = 32;

/** Returns a function that finds the library's symbols. It is never closed: the tickets in its memory outlive a thread. */
export function openLibrary(file: string): (name: string) => unknown {
  const libc = koffi().load(null);
  const open = libc.func("void *dlopen(str, int)");
  const symbol = libc.func("void *dlsym(void *, str)");
  // RTLD_DEEPBIND would bypass a preloaded allocator too, and the library would then free memory that is not libc's.
  const isAllocatorReplaced = symbol(null, ALLOCATOR) !== symbol(open("libc.so.6", RTLD_NOW), ALLOCATOR);
  const flags = isAllocatorReplaced ? RTLD_NOW : RTLD_NOW | RTLD_DEEPBIND;
  const handle: unknown = open(file, flags);
  if (handle === null) throw missingLibrary(file);
  const find = (name: string): unknown => symbol(handle, name);
  const linksOldOpenSsl = find("EVP_CIPHER_CTX_new") !== null && find("OSSL_PROVIDER_load") === null;
  if (isAllocatorReplaced && linksOldOpenSsl)
    throw kerberosError(
      `${file} uses OpenSSL 1, and then can't be loaded beside another memory allocator: remove that from LD_PRELOAD`,
    );
  const directory = dirname(fileOf(find("krb5_init_context")));
  for (const plugin of PLUGINS) open(`${directory}/krb5/plugins/${plugin}`, flags);
  return find;
}

function fileOf(address: unknown): string {
  const info = Buffer.alloc(FILE_INFO_BYTES);
  koffi().load(null).func("int dladdr(void *, void *)")(address, info);
  return String(koffi().decode(info, "str"));
}
