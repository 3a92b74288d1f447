import { systemProperty, type Environment } from "../../../lib/java/java-options.ts";
import { KRB5_CONF_PROPERTY } from "../../kerberos/login-module.ts";

/** What a child process without Java's options needs to use the same krb5.conf and ticket cache. */
export function kerberosVariables(environment: Environment): Environment {
  const own = Object.fromEntries(Object.entries(environment).filter(([name]) => name.startsWith("KRB5")));
  const option = systemProperty(environment, KRB5_CONF_PROPERTY);
  return option === undefined ? own : { ...own, KRB5_CONFIG: option.value };
}
