import { splitList } from "../../../kafka/config/listeners.ts";
import { PREFIXED_VALIDATOR } from "../../../kafka/security/sasl/login-keys.ts";
import { MODULE_CLASSES } from "../../../kafka/security/sasl/login-modules.ts";
import { formatLoginModule } from "../../../lib/java/jaas.ts";
import { mergeProperties, type Properties } from "../../../lib/java/properties.ts";
import { formatAddress, formatHost } from "../../../lib/network/address.ts";
import { derivedSettings } from "../../node/config/settings.ts";
import { INTERNAL_LISTENER, SECURE_LISTENER, type Setting } from "../../node/security/settings.ts";
import type { ClusterSpec, HostSpec, ListenerSpec } from "../cluster-file/spec.ts";
import { listenerPaths } from "../layout.ts";

/** Adds the internal listener and those of the cluster file to a secure broker's settings. */

const SCRAM = ["SCRAM-SHA-256", "SCRAM-SHA-512"];

export function withListeners(spec: ClusterSpec, node: HostSpec, secure: Properties): Properties {
  const { internal, securing } = spec;
  const further = securing?.stage === "plain" ? [] : (node.listeners ?? []);
  if (internal === undefined && further.length === 0) return secure;
  const bound = secure.get("listeners")?.value ?? "";
  // Behind NAT, the clients' listener binds another host than the address.
  const boundHost = /\/\/(.*):\d+$/.exec(splitList(bound).at(-1) ?? "")?.[1] ?? formatHost(node.address);
  const added = [
    ...(internal
      ? [{ name: INTERNAL_LISTENER, port: internal.port, protocol: "SASL_SSL", advertised: undefined }]
      : []),
    ...further.map(({ name, port, login, advertised }) => {
      const protocol = login.kind === "certificate" ? "SSL" : "SASL_SSL";
      return { name: name.toUpperCase(), port, protocol, advertised };
    }),
  ];
  const list = (first: string, entry: (listener: (typeof added)[number]) => string): string =>
    [first, ...added.map(entry)].join(",");
  const values = {
    listeners: list(bound, ({ name, port }) => `${name}://${boundHost}:${port}`),
    "advertised.listeners": list(
      secure.get("advertised.listeners")?.value ?? bound,
      ({ name, port, advertised = { host: node.address, port } }) => `${name}://${formatAddress(advertised)}`,
    ),
    "listener.security.protocol.map": list(
      `PLAINTEXT:PLAINTEXT,${SECURE_LISTENER}:SASL_SSL`,
      ({ name, protocol }) => `${name}:${protocol}`,
    ),
    "inter.broker.listener.name": internal?.stage === "used" ? INTERNAL_LISTENER : undefined,
    ...(internal && ofListener(INTERNAL_LISTENER, passwordLogins(secure, ["PLAIN", ...SCRAM]))),
    ...(internal?.stage === "used" && ofListener(SECURE_LISTENER, keyStore(spec, SECURE_LISTENER))),
    ...Object.fromEntries(
      further.flatMap((one) =>
        Object.entries(ofListener(one.name, [...keyStore(spec, one.name), ...logins(spec, one, secure)])),
      ),
    ),
  };
  const settings = new Map(mergeProperties(secure, derivedSettings({ origin: spec.file, line: node.line }, values)));
  if (internal?.stage === "used") settings.delete("security.inter.broker.protocol");
  return settings;
}

function ofListener(name: string, settings: readonly Setting[]): Record<string, string> {
  return Object.fromEntries(settings.map(([key, value]) => [`listener.name.${name.toLowerCase()}.${key}`, value]));
}

function keyStore(spec: ClusterSpec, name: string): Setting[] {
  const { identity, provided } = listenerPaths(spec, "kafka", name);
  // Kafka 2.7.1 reads a PEM key from a file only if it is encrypted.
  if (spec.engine === "apache")
    return [
      ["ssl.keystore.key", `\${file:${provided}:key}`],
      ["ssl.keystore.certificate.chain", `\${file:${provided}:certificate}`],
    ];
  // The empty values hide the node's own key.
  return [
    ["ssl.keystore.location", identity],
    ["ssl.keystore.key", ""],
    ["ssl.keystore.certificate.chain", ""],
  ];
}

/** With the login modules of the clients' listener. */
function passwordLogins(secure: Properties, mechanisms: readonly string[]): Setting[] {
  const modules = mechanisms
    .map((mechanism) => `${mechanism.toLowerCase()}.sasl.jaas.config`)
    .map((key): Setting => [key, secure.get(`listener.name.${SECURE_LISTENER.toLowerCase()}.${key}`)?.value ?? ""]);
  return [["sasl.enabled.mechanisms", mechanisms.join(",")], ...modules];
}

function logins(spec: ClusterSpec, { name, login }: ListenerSpec, secure: Properties): Setting[] {
  switch (login.kind) {
    case "scram":
      return passwordLogins(secure, SCRAM);
    case "certificate":
      return [
        ["ssl.client.auth", "required"],
        ["ssl.truststore.location", listenerPaths(spec, "kafka", name).clientAuthority],
      ];
    case "oauth":
      return [
        ["sasl.enabled.mechanisms", "OAUTHBEARER"],
        [
          "oauthbearer.sasl.jaas.config",
          formatLoginModule({ className: MODULE_CLASSES.OAUTHBEARER, options: new Map() }),
        ],
        ["oauthbearer.sasl.server.callback.handler.class", PREFIXED_VALIDATOR.className],
        ["oauthbearer.sasl.oauthbearer.jwks.endpoint.url", login.keys],
        ["oauthbearer.sasl.oauthbearer.expected.issuer", login.issuer],
        ["oauthbearer.sasl.oauthbearer.expected.audience", login.audience],
        ["oauthbearer.sasl.oauthbearer.sub.claim.name", login.userClaim ?? "sub"],
      ];
  }
}
