import { Secret } from "../../lib/config/key.ts";
import { OperationalError } from "../../lib/error.ts";
import type { JaasFile } from "../../lib/java/jaas-file.ts";
import type { LoginModule } from "../../lib/java/jaas.ts";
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

/** The warnings about the text of these sections, or of all. */
export function slipsIn(file: JaasFile | undefined, sections = [...(file?.sections.keys() ?? [])]): string[] {
  return sections.flatMap((section) => file?.sections.get(section) ?? []).flatMap(({ slips = [] }) => slips);
}

/** Apache uses DIGEST-MD5 with any module that is not Kerberos, and guides often name Kafka's PlainLoginModule. */
function optionsIn(file: JaasFile | undefined, section: string): Map<string, string> | undefined {
  const modules: readonly LoginModule[] = file?.sections.get(section) ?? [];
  if (modules.some(({ className }) => className.endsWith("Krb5LoginModule")))
    throw new OperationalError(
      "ERR_JAAS",
      `${file?.path}: the section ${section} uses Kerberos, which is not supported: ` +
        "use org.apache.zookeeper.server.auth.DigestLoginModule, or TLS with client certificates",
    );
  return modules.length === 0 ? undefined : new Map(modules.flatMap(({ options }) => [...options]));
}
