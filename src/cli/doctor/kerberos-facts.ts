import { access, constants, stat } from "node:fs/promises";
import process from "node:process";
import type { KerberosFacts } from "../../admin/doctor/facts.ts";
import type { Host } from "../../host/host.ts";
import { KRB5_CONF_PROPERTY, REALM_PROPERTY } from "../../host/kerberos/login-module.ts";
import { errorCode, ignoreOperational, isOperational, toError } from "../../lib/error.ts";
import { systemProperty, type Environment } from "../../lib/java/java-options.ts";
import type { KerberosUse } from "../../run/node/installed/kerberos.ts";
import { environmentOf, type Unit } from "./systemd.ts";

const READABLE_BY_OTHERS = 0o044;

/** Tries a server's logins at the KDC, and gives their tickets to its own keytab. Undefined without Kerberos. */
export async function kerberosFacts(
  host: Host,
  unit: Unit | undefined,
  usesOf: (environment: Environment) => Promise<KerberosUse[]>,
): Promise<KerberosFacts[] | undefined> {
  const environment = { ...(unit && (await environmentOf(unit))), ...process.env };
  const where = unit?.name ?? "the server";
  try {
    const uses = await usesOf(environment);
    if (uses.length === 0) return undefined;
    if (systemProperty(environment, REALM_PROPERTY)?.value !== systemProperty(process.env, REALM_PROPERTY)?.value)
      return [{ where, unchecked: `it has its realm from -D${REALM_PROPERTY}. Give this command the same KAFKA_OPTS` }];
    if (!(await useKerberosConfig(environment)))
      return [{ where, unchecked: "its krb5.conf is missing, or is another user's" }];
    return await Promise.all(uses.map((use) => tryLogin(host, unit, use)));
  } catch (error) {
    if (!isOperational(error)) throw error;
    return [{ where, unchecked: toError(error).message }];
  }
}

/** Makes this process use the krb5.conf of a server's environment. Such a file can load plug-ins, so it must be trusted. */
export async function useKerberosConfig(environment: Environment): Promise<boolean> {
  const path = systemProperty(environment, KRB5_CONF_PROPERTY)?.value;
  if (path === undefined || systemProperty(process.env, KRB5_CONF_PROPERTY) !== undefined) return true;
  const owner = (await stat(path).catch(ignoreOperational))?.uid;
  if (owner !== 0 && owner !== process.getuid?.()) return false;
  process.env["KRB5_CONFIG"] = path;
  return true;
}

async function tryLogin({ kerberos }: Host, unit: Unit | undefined, use: KerberosUse): Promise<KerberosFacts> {
  const { where, client, target, service, mistake } = use;
  if (mistake !== undefined) return { where, failure: mistake };
  const isServersUser = unit === undefined || (unit.user?.uid ?? 0) === process.getuid?.();
  if (client.source.kind === "cache" && !isServersUser) return { where, unchecked: "it uses its own ticket cache" };
  for (const path of [client.source.path, service?.keytab].filter((one) => one !== undefined)) {
    if (await isDenied(path, unit?.user)) return { where, failure: `the user ${unit?.user?.name} can't read ${path}` };
    const code = await access(path, constants.R_OK).catch(errorCode);
    if (code === "EACCES") return { where, unchecked: `this user can't read ${path}` };
  }
  try {
    if (service?.onlyAccepts === true) return await kerberos.checkService(service).then(() => ({ where }));
    const { token } = await kerberos.initiate(client, target);
    if (service === undefined) return { where };
    const { principal } = await kerberos.accept(service, token);
    const failure = use.refusalOf?.(principal, (await kerberos.checkService(service)).defaultRealm);
    return failure === undefined ? { where } : { where, failure };
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { where, failure: toError(error).message };
  }
}

async function isDenied(path: string, user: Unit["user"]): Promise<boolean> {
  const status = await stat(path).catch(ignoreOperational);
  if (user === undefined || status === undefined) return false;
  return status.uid !== user.uid && (status.mode & READABLE_BY_OTHERS) === 0;
}
