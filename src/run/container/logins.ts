import { formatLoginModule } from "../../lib/java/jaas.ts";
import type { Variables } from "./variables.ts";

export interface Login {
  readonly name: string;
  readonly password: string;
}

export function takeLogin(variables: Variables, userVariable: string, passwordVariable: string): Login | undefined {
  const [name, password] = [variables.take(userVariable)?.value, variables.take(passwordVariable)?.value];
  if (password !== undefined) return { name: name ?? "user", password };
  return name === undefined ? undefined : variables.refuse(userVariable, `requires ${passwordVariable}`);
}

/** From two lists of the same length, which are separated by commas, semicolons or blanks. */
export function takeUsers(variables: Variables, usersVariable: string, passwordsVariable: string): Login[] {
  const list = (variable: string): string[] | undefined =>
    variables.take(variable)?.value.match(/[^,;\s]+/g) ?? undefined;
  const passwords = list(passwordsVariable) ?? [];
  const names = list(usersVariable) ?? (passwords.length > 0 ? ["user"] : []);
  if (names.length === passwords.length) return names.map((name, at) => ({ name, password: passwords[at] ?? "" }));
  variables.refuse(passwordsVariable, `expected one password for each of the ${names.length} in ${usersVariable}`);
  return [];
}

/** A section of a JAAS file for ZooKeeper: who this side logs in as, and whom it accepts. */
export function digestSection(section: string, own: Login | undefined, accepted: readonly Login[]): string {
  const options = new Map(accepted.map(({ name, password }) => [`user_${name}`, password]));
  if (own !== undefined) options.set("username", own.name).set("password", own.password);
  const module = formatLoginModule({ className: "org.apache.zookeeper.server.auth.DigestLoginModule", options });
  return `${section} {\n  ${module}\n};\n`;
}
