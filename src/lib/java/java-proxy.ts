import { OperationalError } from "../error.ts";
import { systemProperties, systemProperty, type Environment } from "./java-options.ts";

const LOCAL_HOSTS = "localhost|127.*|[::1]|0.0.0.0|[::]";
const EXCEPTIONS_PROPERTY = "http.nonProxyHosts";

export interface JavaProxy {
  /** Its host and port. */
  readonly url: URL;
  /** The option that names it, for messages. */
  readonly setting: string;
}

export function isProxyProperty(name: string): boolean {
  return name === EXCEPTIONS_PROPERTY || /^(https?\.)?proxy(Host|Port)$/.test(name);
}

/**
 * The HTTP proxy that Java would use for the URL. Throws ERR_CONFIG if its address is invalid.
 * Source: "Networking Properties" in the JDK's API documentation.
 */
export function javaProxyFor(environment: Environment, { protocol, hostname }: URL): JavaProxy | undefined {
  const property = (name: string): ReturnType<typeof systemProperty> =>
    systemProperty(environment, `${protocol.slice(0, -1)}.${name}`) ?? systemProperty(environment, name);
  const host = property("proxyHost");
  if (host === undefined || exceptions(environment).some((pattern) => matches(hostname, pattern))) return undefined;
  const port = property("proxyPort")?.value ?? (protocol === "https:" ? "443" : "80");
  const setting = `-D${host.name} in ${host.origin}`;
  const name = /^[\da-f]*:[\da-f:.]*$/i.test(host.value) ? `[${host.value}]` : host.value;
  const url = /^\d+$/.test(port) && !/[/\\@?#]/.test(name) ? URL.parse(`http://${name}:${port}`) : null;
  if (url === null)
    throw new OperationalError(
      "ERR_CONFIG",
      `${setting} must be a host name or address, without a scheme, login or port, and its proxyPort a port number`,
    );
  return { url, setting };
}

/** Only an empty list sends requests for this machine to the proxy too. */
function exceptions(environment: Environment): string[] {
  const listed = systemProperties(environment).findLast(({ name }) => name === EXCEPTIONS_PROPERTY)?.value;
  return listed === "" ? [] : `${listed ?? ""}|${LOCAL_HOSTS}`.toLowerCase().split("|");
}

function matches(host: string, pattern: string): boolean {
  const text = pattern.replace(/^\*|\*$/g, "");
  if (pattern.startsWith("*")) return pattern.endsWith("*") ? host.includes(text) : host.endsWith(text);
  return pattern.endsWith("*") ? host.startsWith(text) : host === text;
}
