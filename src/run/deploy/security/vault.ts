import { chmodSync, closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, parse, resolve } from "node:path";
import { z } from "zod";
import type { Host } from "../../../host/host.ts";
import { tlsVersions } from "../../../host/tls.ts";
import type { KeyAndCertificate } from "../../../host/tls/certificates.ts";
import { certificateFacts, type CertificateFacts } from "../../../host/tls/expiry.ts";
import { parseCertificates } from "../../../host/tls/trust.ts";
import { clientSasl } from "../../../kafka/client/connection/sasl-login.ts";
import { plainLogin } from "../../../kafka/security/sasl/plain.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { Secret } from "../../../lib/config/key.ts";
import { errorCode, OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { clientAuthorityFile, clientFiles, ZOOKEEPER_IDENTITY_FILE } from "../../node/security/client-files.ts";
import { createReplacement, createSecrets, usersOf, type ClusterSecrets } from "../../node/security/credentials.ts";
import type { SecureFile } from "../../node/security/settings.ts";
import { brokerHosts } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { clientAddress } from "../listeners/addresses.ts";
import type { Access } from "../survey/reach.ts";
import { certificateIn, certificatesIn, currentIdentity, isPair } from "./certificates.ts";

/** What the operator keeps of a secured cluster, in a directory beside its file. */
export interface Vault {
  readonly secrets: ClusterSecrets;
  /** The administrator's certificate for ZooKeeper. */
  readonly admin: KeyAndCertificate;
  /** The one in the directory, which clients use until a deploy writes `admin` there. */
  readonly storedCertificates?: readonly CertificateFacts[];
  /** The roots of the listeners' own certificates, which clients trust beside the generated authority. */
  readonly ownAuthorities?: readonly string[] | undefined;
  /** Whether it has been made by this run, and is not on disk yet. */
  readonly isNew: boolean;
  /** What `secrets` replaces, until no server accepts that any more. */
  readonly previous?: Previous | undefined;
}

interface Previous {
  /** Of the old authorities. If the secrets were lost, it is empty until the servers have been read. */
  readonly certificates: readonly string[];
  /** Undefined if its key was lost. */
  readonly authority?: KeyAndCertificate | undefined;
}

const SECRETS_FILE = "secrets.json";
const FILE_BYTES_MAX = 1024 * 1024;

const password = z.string().regex(/^[\w-]{16,256}$/);
const authoritySchema = z
  .object({ key: z.string(), certificate: z.string() })
  .refine(({ key, certificate }) => isPair(key, certificateIn(certificate)));
const certificatesSchema = z.array(z.string().refine((pem) => certificateIn(pem) !== undefined));
const secretsSchema = z.object({
  authority: authoritySchema,
  brokerPassword: password,
  adminPassword: password,
  encoderSecret: password,
  userSuffix: z
    .string()
    .regex(/^-\w{1,32}$/)
    .optional(),
  ownAuthorities: certificatesSchema.optional(),
  previous: z
    .object({
      certificates: certificatesSchema,
      authority: authoritySchema.optional(),
    })
    .optional(),
});

/** cluster-secrets for cluster.yaml. */
export function vaultDirectory({ file }: ClusterSpec): string {
  const { dir, name } = parse(file);
  return join(dir, `${name}-secrets`);
}

export function missingVaultAdvice(spec: ClusterSpec): string {
  return (
    `Copy ${vaultDirectory(spec)} from the machine that deployed the cluster, or from a backup. ` +
    `If it is lost, move away what is left of it, and run "odradek deploy --rotate-secrets".`
  );
}

/** Undefined if there is none. Writes nothing. Throws ERR_CONFIG_FILE. */
export async function readVault(host: Pick<Host, "disk" | "clock">, spec: ClusterSpec): Promise<Vault | undefined> {
  const directory = vaultDirectory(spec);
  const read = (name: string): Promise<Buffer | undefined> =>
    host.disk.readFile(join(directory, name), FILE_BYTES_MAX).catch((error: unknown) => {
      if (errorCode(error) === "ENOENT") return undefined;
      throw fileError(`${join(directory, name)} can't be read: ${plainMessage(toError(error))}`);
    });
  const bytes = await read(SECRETS_FILE);
  if (bytes === undefined) return undefined;
  let stored: z.output<typeof secretsSchema>;
  try {
    stored = secretsSchema.parse(JSON.parse(bytes.toString()));
  } catch {
    // The parser's message would quote the file.
    throw fileError(`${join(directory, SECRETS_FILE)} is damaged. ${missingVaultAdvice(spec)}`);
  }
  const { previous, ownAuthorities, ...secrets } = stored;
  const [pem, nowMs] = [await read(ZOOKEEPER_IDENTITY_FILE), host.clock.wallMs()];
  const admin = await currentIdentity(secrets, pem, [], nowMs);
  const storedCertificates = certificateFacts(
    join(directory, ZOOKEEPER_IDENTITY_FILE),
    parseCertificates(certificatesIn(pem)),
    nowMs,
  );
  return { secrets, admin, storedCertificates, isNew: false, previous, ownAuthorities };
}

export async function newVault(nowMs: number): Promise<Vault> {
  const secrets = await createSecrets(nowMs);
  return { secrets, admin: await currentIdentity(secrets, undefined, [], nowMs), isNew: true };
}

/** New secrets to replace these, or lost ones. A replacement that has begun goes on instead. */
export async function rotatedVault(old: Vault | undefined, nowMs: number): Promise<Vault> {
  if (old?.previous !== undefined) return old;
  const [secrets, authority] = [await createReplacement(nowMs), old?.secrets.authority];
  const previous = { certificates: certificatesIn(authority?.certificate), authority };
  return { secrets, admin: await currentIdentity(secrets, undefined, [], nowMs), isNew: true, previous };
}

/**
 * Stores the secrets, and brings the client files up to date. Those with a login stay as they are until the servers
 * accept the new one. Throws ERR_CONFIG_FILE.
 */
export function writeVault(spec: ClusterSpec, vault: Vault, isAccepted = true): void {
  const { secrets, admin, previous, ownAuthorities } = vault;
  const directory = resolve(vaultDirectory(spec));
  const brokers = brokerHosts(spec).map((node) => formatAddress(clientAddress(spec, node)));
  const setup = { secrets, directory, brokers, formerAuthorities: previous?.certificates, ownAuthorities };
  writeToVault(spec, [
    {
      name: SECRETS_FILE,
      text: `${JSON.stringify({ ...secrets, previous, ownAuthorities }, undefined, 2)}\n`,
      mode: 0o600,
    },
    ...(isAccepted ? clientFiles(setup, admin) : [clientAuthorityFile(setup)]),
  ]);
}

/** Throws ERR_CONFIG_FILE. */
export function writeToVault(spec: ClusterSpec, files: readonly SecureFile[]): void {
  const directory = vaultDirectory(spec);
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    chmodSync(directory, 0o700);
    for (const file of [{ name: ".gitignore", text: "*\n", mode: 0o644 }, ...files]) replace(directory, file);
  } catch (error) {
    throw fileError(`${directory} can't be written: ${plainMessage(toError(error))}`);
  }
}

function replace(directory: string, { name, text, mode }: SecureFile): void {
  const path = join(directory, name);
  rmSync(`${path}.new`, { force: true });
  const descriptor = openSync(`${path}.new`, "wx", mode);
  try {
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
  renameSync(`${path}.new`, path);
}

export function accessOf({ secrets, admin, previous }: Vault): Access {
  const authorities = [secrets.authority.certificate, ...(previous?.certificates ?? [])];
  return accessWith({ authorities, user: usersOf(secrets).admin, password: secrets.adminPassword, identity: admin });
}

export function accessWith(login: {
  readonly authorities: readonly string[];
  readonly user: string;
  readonly password: string;
  readonly identity: KeyAndCertificate;
}): Access {
  const trust = { trusted: login.authorities, versions: tlsVersions, cipherSuites: [] };
  const identity = { key: new Secret(login.identity.key), chain: [login.identity.certificate] };
  return {
    kafka: {
      tls: { credentials: { ...trust, identity: undefined }, verifiesHostName: true },
      sasl: clientSasl("PLAIN", plainLogin(login.user, login.password)),
    },
    zookeeper: { tls: { credentials: { ...trust, identity }, verifiesHostName: true } },
  };
}

function fileError(message: string): OperationalError {
  return new OperationalError("ERR_CONFIG_FILE", message);
}
