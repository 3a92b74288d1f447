import type { KerberosClient, KerberosService } from "../../host/kerberos.ts";
import { KERBEROS_MODULE, kerberosClientOf, kerberosServiceOf } from "../../host/kerberos/login-module.ts";
import { Secret } from "../../lib/config/key.ts";
import { OperationalError } from "../../lib/error.ts";
import type { JaasFile } from "../../lib/java/jaas-file.ts";
import { isKerberosModule, originOf, type LoginModule } from "../../lib/java/jaas.ts";
import type { DigestLogin } from "./digest-md5.ts";

/** ZooKeeper's sections of a JAAS file. Each function returns undefined if the section is missing, or throws ERR_JAAS. */

/** The passwords of the options `user_NAME`, by name. */
export function passwordsIn(file: JaasFile | undefined, section: string): Map<string, Secret> | undefined {
  const options = optionsIn(file, section);
  if (options === undefined) return undefined;
  const users = [...options].filter(([key]) => key.startsWith("user_"));
  return new Map(users.map(([key, password]) => [key.slice("user_".length), new Secret(password)]));
}

export function loginIn(file: JaasFile | undefined, section: string): DigestLogin | undefined {
  const options = optionsIn(file, section);
  if (options === undefined) return undefined;
  const [user, password] = [options.get("username"), options.get("password")];
  if (user === undefined || password === undefined)
    throw new OperationalError(
      "ERR_JAAS",
      [`${file?.path}: the section ${section} needs a username and a password`, ...slipsIn(file, [section])].join(
        "; see ",
      ),
    );
  return { user, password: new Secret(password) };
}

/** Also undefined if the section does not use Kerberos. */
export function kerberosServiceIn(file: JaasFile | undefined, section: string): KerberosService | undefined {
  const module = kerberosModuleIn(file, section);
  return module && kerberosServiceOf(module.options, originOf(module, `${section} in ${file?.path}`));
}

/** Also undefined if the section does not use Kerberos. */
export function kerberosClientIn(file: JaasFile | undefined, section: string): KerberosClient | undefined {
  const module = kerberosModuleIn(file, section);
  return module && kerberosClientOf(module.options, originOf(module, `${section} in ${file?.path}`));
}

function kerberosModuleIn(file: JaasFile | undefined, section: string): LoginModule | undefined {
  const module = file?.sections.get(section)?.find(isKerberosModule);
  if (module === undefined || module.className === KERBEROS_MODULE) return module;
  throw new OperationalError(
    "ERR_JAAS",
    `${originOf(module, `${section} in ${file?.path}`)}: use ${KERBEROS_MODULE} for Kerberos`,
  );
}

/** The warnings about the text of these sections, or of all. */
export function slipsIn(file: JaasFile | undefined, sections = [...(file?.sections.keys() ?? [])]): string[] {
  return sections.flatMap((section) => file?.sections.get(section) ?? []).flatMap(({ slips = [] }) => slips);
}

/** Apache uses DIGEST-MD5 with any module that is not Kerberos, and guides often name Kafka's PlainLoginModule. */
function optionsIn(file: JaasFile | undefined, section: string): Map<string, string> | undefined {
  const modules: readonly LoginModule[] = file?.sections.get(section) ?? [];
  return modules.length === 0 ? undefined : new Map(modules.flatMap(({ options }) => [...options]));
}
