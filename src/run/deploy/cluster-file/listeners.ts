import type { KeyPath, YamlSource } from "../../../lib/config/yaml-source.ts";
import { parseAddress } from "../../../lib/network/address.ts";
import type { ClusterFile } from "./schema.ts";
import type { CertificateSpec, HostSpec, ListenerLogin, ListenerSpec } from "./spec.ts";

/** Reads the keys `certificate` and `listeners`, of the cluster and of its hosts. */

type Host = ClusterFile["hosts"][number];
type Listener = NonNullable<ClusterFile["listeners"]>[string];
type Certificate = ClusterFile["certificate"];

const LISTENERS_MAX = 8;
const NAME = /^[a-z][a-z\d_]{0,29}$/;
const RESERVED_NAME = /^(?:internal|controller|ssl|sasl_ssl)$|plaintext/;

/** `local` makes a path absolute. */
export function readListeners(
  content: ClusterFile,
  source: YamlSource,
  local: (path: string | undefined) => string | undefined,
): Pick<HostSpec, "certificate" | "listeners">[] {
  const { hosts, listeners = {} } = content;
  checkKeys(content, source);
  /** For each host, its own keys on top of the common ones. */
  const certificates = (path: KeyPath, common: Certificate, own: (host: Host) => Certificate) => {
    const isWanted = common !== undefined || hosts.some((host) => own(host) !== undefined);
    return hosts.map((host, index): CertificateSpec | undefined => {
      if (!isWanted || host.brokers === 0) return undefined;
      const given = Object.entries({ ...common, ...own(host) }).map(([key, value]) => [key, local(value)]);
      const { file, ...rest }: NonNullable<Certificate> = Object.fromEntries(given);
      if (file !== undefined) return { file, ...rest };
      source.addProblem(
        ["hosts", index, ...path, "file"],
        `missing: name one here, or for all hosts in ${path.join(".")}`,
      );
      return undefined;
    });
  };
  const ofClients = certificates(["certificate"], content.certificate, (host) => host.certificate);
  const further = Object.entries(listeners).map(([name, listener]) => {
    const own = (host: Host): Certificate => host.listeners?.[name]?.certificate;
    const ofListener = certificates(["listeners", name, "certificate"], listener.certificate, own);
    const login = loginOf(
      ["listeners", name],
      { ...listener, clientAuthority: local(listener.clientAuthority) },
      source,
    );
    return hosts.map((host, index): ListenerSpec[] => {
      const written = host.listeners?.[name]?.advertised;
      const given = written === undefined ? undefined : parseAddress(written);
      const certificate = ofListener[index] ?? ofClients[index];
      if (login === undefined || host.brokers === 0) return [];
      const { port } = listener;
      return [{ name, port, advertised: given && { host: given.host, port: given.port ?? port }, certificate, login }];
    });
  });
  return hosts.map((_, index) => {
    const [certificate, own] = [ofClients[index], further.flatMap((byHost) => byHost[index] ?? [])];
    return { ...(certificate && { certificate }), ...(own.length > 0 && { listeners: own }) };
  });
}

function checkKeys(content: ClusterFile, source: YamlSource): void {
  const { hosts, listeners = {} } = content;
  const places = [[[], content] as const, ...hosts.map((host, index) => [["hosts", index], host] as const)];
  for (const [path, values] of content.security === true ? [] : places)
    for (const key of ["certificate", "listeners"] as const)
      if (values[key] !== undefined) source.addProblem([...path, key], "this needs security: true");
  if (Object.keys(listeners).length > LISTENERS_MAX)
    source.addProblem(["listeners"], `expected at most ${LISTENERS_MAX} listeners`);
  for (const [name, { login }] of Object.entries(listeners)) {
    if (!NAME.test(name))
      source.addProblem(
        ["listeners", name],
        "expected a name of up to 30 lower-case letters, digits and _, such as outside",
      );
    else if (RESERVED_NAME.test(name)) source.addProblem(["listeners", name], "this name is reserved: choose another");
    if (login === "oauth" && content.engine === "apache")
      source.addProblem(
        ["listeners", name, "login"],
        "Apache Kafka would take a token for admin for the administrator, and 2.7 checks no token's signature: " +
          "use scram or certificate",
      );
  }
  const [first, ...others] = Object.entries(listeners).filter(([, { oauth }]) => oauth !== undefined);
  for (const [name, { oauth }] of others)
    if (oauth?.issuer !== first?.[1].oauth?.issuer)
      source.addProblem(
        ["listeners", name, "oauth", "issuer"],
        `expected that of the listener ${first?.[0]}: two providers could name each other's users`,
      );
  for (const [index, host] of hosts.entries())
    for (const name of Object.keys(host.listeners ?? {}))
      if (!Object.hasOwn(listeners, name))
        source.addProblem(
          ["hosts", index, "listeners", name],
          "there is no such listener: add it to listeners, outside hosts",
        );
}

function loginOf(path: KeyPath, listener: Listener, source: YamlSource): ListenerLogin | undefined {
  const { login = "scram", clientAuthority, oauth } = listener;
  if (clientAuthority !== undefined && login !== "certificate")
    source.addProblem([...path, "clientAuthority"], "this needs login: certificate");
  if (oauth !== undefined && login !== "oauth") source.addProblem([...path, "oauth"], "this needs login: oauth");
  if (login === "scram") return { kind: login };
  if (login === "certificate" && clientAuthority !== undefined) return { kind: login, authority: clientAuthority };
  if (login === "oauth" && oauth !== undefined) return { kind: login, ...oauth };
  source.addProblem(
    [...path, "login"],
    login === "oauth"
      ? "add oauth, with the provider's keys, issuer and audience"
      : "add clientAuthority, the file with the authority that signs the clients' certificates",
  );
  return undefined;
}
