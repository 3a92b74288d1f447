import type { KeyAndCertificate } from "../../../host/tls/certificates.ts";
import { OperationalError } from "../../../lib/error.ts";
import { parseLoginModule } from "../../../lib/java/jaas.ts";
import { usersOf, type ClusterSecrets } from "../../node/security/credentials.ts";
import { AUTHORITY_FILE, NODE_IDENTITY_FILE, SECRETS_FILE, type Overlap } from "../../node/security/settings.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import { securityDirectory } from "../layout.ts";
import { servicesOn, unitOf, type ServerFacts, type Visit } from "../survey/facts.ts";
import { certificatesIn, identityIn } from "./certificates.ts";
import { belongs, valuesIn } from "./securing.ts";
import type { Vault } from "./vault.ts";

/**
 * Works out how far the authority and the passwords have been replaced. The old passwords are read from the servers, so
 * this works the same after the operator's copy was lost. PLAIN has one password for each name, so the new passwords
 * come with new names.
 *
 * - `trusting`: nodes accept the old and the new, and use the old.
 * - `switched`: they use the new.
 * - `dropped`: they accept only the new.
 */
export const ROTATION_STAGES = ["trusting", "switched", "dropped"] as const;
export type RotationStage = (typeof ROTATION_STAGES)[number];

export interface Rotation {
  /** The furthest that any service has reached, and at least the first. */
  readonly stage: RotationStage;
  /** Whether every service runs with the new authority and logins, beside the old ones or not. */
  readonly isAccepted: boolean;
  /** The old authorities' certificates. */
  readonly authorities: readonly string[];
  /** All that any broker accepts, as passwords by name. */
  readonly logins: ReadonlyMap<string, string>;
  /** By address, and never empty. */
  readonly brokers: ReadonlyMap<string, BrokerSecrets>;
}

export interface BrokerSecrets {
  /** As whom it logs in. */
  readonly user: string;
  readonly logins: ReadonlyMap<string, string>;
  readonly identity: KeyAndCertificate | undefined;
  readonly encoderSecret: string;
  readonly oldEncoderSecret: string | undefined;
}

export function authoritiesOn(spec: ClusterSpec, facts: ServerFacts, service: Service): string[] {
  // No deploy touches the files of a former member, controller or further broker.
  if (service !== "kafka" && !unitOf(facts, service).isLoaded) return [];
  return certificatesIn(facts.files.get(`${securityDirectory(spec, service)}/${AUTHORITY_FILE}`));
}

/** Undefined if the file is missing or damaged. */
export function brokerSecrets(spec: ClusterSpec, facts: ServerFacts): BrokerSecrets | undefined {
  const directory = securityDirectory(spec, "kafka");
  const value = valuesIn(facts, `${directory}/${SECRETS_FILE}`);
  let options: ReadonlyMap<string, string>;
  try {
    ({ options } = parseLoginModule(value("jaas") ?? "", SECRETS_FILE));
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return undefined;
  }
  // The names go into super.users, and the services' user can write this file.
  const logins = new Map(
    [...options].flatMap(([key, password]) =>
      /^user_[\w-]+$/.test(key) ? [[key.slice("user_".length), password] as const] : [],
    ),
  );
  const [user = "", encoderSecret] = [options.get("username"), value("encoder")];
  if (!logins.has(user) || encoderSecret === undefined) return undefined;
  const identity = identityIn(facts.files.get(`${directory}/${NODE_IDENTITY_FILE}`));
  return { user, logins, identity, encoderSecret, oldEncoderSecret: value("oldEncoder") };
}

/** Undefined unless secrets are being replaced, and some broker has any. */
export function rotationOf(spec: ClusterSpec, servers: readonly Visit[], vault: Vault): Rotation | undefined {
  const { secrets, previous } = vault;
  const known = servers.flatMap(({ place: { address }, facts }) => (belongs(facts) ? { address, facts } : []));
  const brokers = new Map(
    known.flatMap(({ address, facts }) => {
      const found = brokerSecrets(spec, facts);
      return found === undefined ? [] : [[address, found] as const];
    }),
  );
  if (previous === undefined || brokers.size === 0) return undefined;
  const [own] = certificatesIn(secrets.authority.certificate);
  const stores = known
    .flatMap(({ facts }) => servicesOn(facts).map((service) => authoritiesOn(spec, facts, service)))
    .filter((store) => store.length > 0);
  const { broker } = usersOf(secrets);
  const all = [...brokers.values()];
  const isDropped = stores.some((store) => store.every((one) => one === own));
  return {
    stage: isDropped ? "dropped" : all.some(({ user }) => user === broker) ? "switched" : "trusting",
    isAccepted:
      stores.every((store) => store.some((one) => one === own)) &&
      all.every(({ logins }) => logins.has(broker)) &&
      known.every(({ facts }) => (facts.unfinished?.toRestart.length ?? 0) === 0) &&
      servers.every(({ facts }) => facts !== undefined),
    authorities:
      previous.certificates.length > 0
        ? previous.certificates
        : [...new Set(stores.flat())].filter((one) => one !== own),
    logins: new Map(all.flatMap(({ logins }) => [...logins])),
    brokers,
  };
}

/** What the node at this address has beside the new secrets. A new node copies another's. */
export function overlapOf(
  secrets: ClusterSecrets,
  rotation: Rotation | undefined,
  address: string,
): Overlap | undefined {
  if (rotation === undefined || rotation.stage === "dropped") return undefined;
  const { stage, authorities, logins, brokers } = rotation;
  const [model] = brokers.values();
  const own = brokers.get(address) ?? model;
  if (own === undefined) return undefined;
  const { user, encoderSecret, oldEncoderSecret = encoderSecret } = own;
  if (stage === "trusting") return { authorities, logins, user, encoderSecret, oldEncoderSecret };
  return {
    authorities,
    logins,
    user: usersOf(secrets).broker,
    encoderSecret: secrets.encoderSecret,
    oldEncoderSecret: encoderSecret === secrets.encoderSecret ? oldEncoderSecret : encoderSecret,
  };
}
