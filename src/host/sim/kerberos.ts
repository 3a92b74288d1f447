import type { Kerberos } from "../kerberos.ts";
import { kerberosError } from "../kerberos/errors.ts";

const NO_LIBRARY = "a simulated machine has no Kerberos library";
const refuse = (): Promise<never> => Promise.reject(kerberosError(NO_LIBRARY));

export const simKerberos: Kerberos = {
  checkService: refuse,
  accept: refuse,
  initiate: refuse,
  reportRefusal: () => undefined,
  wrap: refuse,
  unwrap: refuse,
  canonicalNames: () => Promise.resolve([]),
  holdKeytab() {
    throw kerberosError(NO_LIBRARY);
  },
};
