import { X509Certificate } from "node:crypto";
import fs from "node:fs/promises";
import * as z from "zod/mini";
import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import { makeDirectoryDurably } from "../../host/durable-directory.ts";
import type { Host } from "../../host/host.ts";
import { isWildcardAddress } from "../../host/net.ts";
import { realDisk } from "../../host/real/disk.ts";
import { needsSync } from "../../host/real/files/disposable.ts";
import type { KeyAndCertificate } from "../../host/tls/certificates.ts";
import { peerCertificate, RENEWAL_MS } from "../../host/tls/peer-certificate.ts";
import { clientSecurityOf } from "../../kafka/client/connection/security-properties.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { errorCode, ignoreOperational, OperationalError } from "../../lib/error.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import { clientFiles, clientPaths, ZOOKEEPER_IDENTITY_FILE, type ClientSetup } from "../node/security/client-files.ts";
import { createSecrets, issueIdentity, renewedAuthority, type ClusterSecrets } from "../node/security/credentials.ts";
import {
  AUTHORITY_FILE,
  authorityFile,
  NODE_IDENTITY_FILE,
  nodeSecretFiles,
  type SecureFile,
} from "../node/security/settings.ts";
import { loadZooKeeperSecurity, type ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import type { Cluster } from "./cluster.ts";
import { clientsDirectory, securityDirectory, type ClusterPlan, type NodePlan } from "./layout.ts";

/* The keys, passwords and client files in a secure cluster's directory. */

const SECRETS_FILE = "odradek.secrets.json";
const LOOPBACK = ["localhost", "127.0.0.1", "::1"];

const secretsFile = z.object({
  authority: z.object({
    key: z.string(),
    certificate: z.string().check(z.refine((pem) => new X509Certificate(pem).ca)),
  }),
  brokerPassword: z.string(),
  adminPassword: z.string(),
  encoderSecret: z.string(),
});

/** The administrator's --command-config in the secure cluster in `directory`. */
export function adminConfigOf(directory: string): string {
  return clientPaths(clientsDirectory(directory)).java;
}

export interface AdminAccess {
  readonly security?: ClientSecurity | undefined;
  readonly zookeeperSecurity?: ZooKeeperSecurity | undefined;
}

/** How the cluster's owner connects. */
export async function adminAccess(host: Host, { directory, isSecure }: Cluster): Promise<AdminAccess> {
  if (!isSecure) return {};
  const path = adminConfigOf(directory);
  const properties = decodeProperties(await host.disk.readFile(path, USER_FILE_BYTES_MAX), path);
  return {
    security: await clientSecurityOf(host, new Map([...properties].map(([key, { value }]) => [key, value]))),
    zookeeperSecurity: await loadZooKeeperSecurity(host, properties, {}),
  };
}

/** Writes what a new cluster's nodes need before their configuration can be read. */
export async function createCredentials(plan: ClusterPlan, nodes: readonly NodePlan[]): Promise<void> {
  const secrets = await createSecrets(Date.now());
  await writeSecrets(plan.directory, secrets);
  await Promise.all(
    nodes.map(async ({ directory }) => {
      // The data would otherwise be open to the machine's other users.
      await fs.chmod(directory, 0o700);
      const identity = await issueIdentity(secrets, await namesOf([plan.host, plan.advertise ?? ""]), Date.now());
      await writeFiles(securityDirectory(directory), nodeSecretFiles(secrets, identity));
    }),
  );
}

/**
 * Before a start: replaces the certificates that expire soon or lack a name from their node's files, and brings the
 * client files up to date. Undefined for a cluster that is not secure.
 */
export async function refreshCredentials(
  cluster: Cluster,
  nowMs = Date.now(),
  warn?: (line: string) => void,
): Promise<ClientSetup | undefined> {
  if (!cluster.isSecure) return undefined;
  const secrets = await currentSecrets(cluster, nowMs, warn);
  for (const { directory, kafka, zookeeper, listens } of cluster.nodes) {
    const hosts = await namesOf([kafka, zookeeper, ...listens].map(({ host }) => host));
    const home = securityDirectory(directory);
    if (isCurrent(await readIdentity(`${home}/${NODE_IDENTITY_FILE}`), hosts, nowMs)) continue;
    const files = nodeSecretFiles(secrets, await issueIdentity(secrets, hosts, nowMs));
    // The user may have added other authorities.
    const isTrusted = (await readText(`${home}/${AUTHORITY_FILE}`))?.includes(secrets.authority.certificate) === true;
    await writeFiles(home, isTrusted ? files.filter(({ name }) => name !== AUTHORITY_FILE) : files);
  }
  const directory = clientsDirectory(cluster.directory);
  const brokers = cluster.nodes.map(({ kafka }) => formatAddress(kafka));
  const setup = { secrets, directory, brokers };
  const own = await readIdentity(`${directory}/${ZOOKEEPER_IDENTITY_FILE}`);
  const identity = isCurrent(own, [], nowMs) ? own : await issueIdentity(secrets, [], nowMs);
  await writeFiles(directory, clientFiles(setup, identity));
  return setup;
}

/** Renews the authority if it is due. It is stored last, so that the next start repeats an interrupted renewal. */
async function currentSecrets(
  { directory, nodes }: Cluster,
  nowMs: number,
  warn?: (line: string) => void,
): Promise<ClusterSecrets> {
  const stored = await readSecrets(`${directory}/${SECRETS_FILE}`);
  const authority = await renewedAuthority(stored, nowMs);
  if (authority === undefined) return stored;
  const [secrets, former] = [{ ...stored, authority }, stored.authority.certificate];
  for (const home of nodes.map((node) => securityDirectory(node.directory))) {
    const others = ((await readText(`${home}/${AUTHORITY_FILE}`)) ?? "").replace(former, "");
    await writeFiles(home, [authorityFile(secrets, [others])]);
  }
  await writeSecrets(directory, secrets);
  warn?.(
    `the certificate authority was renewed: give every client the new ${clientPaths(clientsDirectory(directory)).ca}, ` +
      `because copies of the old one are valid only until ${new X509Certificate(former).validTo}`,
  );
  return secrets;
}

function writeSecrets(directory: string, secrets: ClusterSecrets): Promise<void> {
  return writeFiles(directory, [{ name: SECRETS_FILE, text: `${JSON.stringify(secrets)}\n`, mode: 0o600 }]);
}

/** Members check the address that a peer connects from, so a name brings its addresses along. */
async function namesOf(hosts: readonly string[]): Promise<string[]> {
  const { lookup } = await import("node:dns/promises");
  const others = [...new Set(hosts)].filter(
    (host) => host !== "" && !isWildcardAddress(host) && !LOOPBACK.includes(host),
  );
  // A name that only the clients can resolve is still certified, without addresses.
  const found = await Promise.all(
    others.map(async (host) => (await lookup(host, { all: true }).catch(ignoreOperational)) ?? []),
  );
  return [...LOOPBACK, ...others, ...found.flat().map(({ address }) => address)].map((name) => name.replace(/%.*/, ""));
}

function isCurrent(
  identity: KeyAndCertificate | undefined,
  hosts: readonly string[],
  nowMs: number,
): identity is KeyAndCertificate {
  if (identity === undefined) return false;
  const peer = peerCertificate(new X509Certificate(identity.certificate));
  return peer.expiresMs - nowMs > RENEWAL_MS && hosts.every((host) => peer.isFor(host));
}

/** Undefined if the file is missing or damaged. */
async function readIdentity(path: string): Promise<KeyAndCertificate | undefined> {
  const text = (await readText(path)) ?? "";
  try {
    const certificate = new X509Certificate(text).toString();
    return { key: text.slice(0, text.indexOf("-----BEGIN CERTIFICATE")), certificate };
  } catch {
    return undefined;
  }
}

async function readSecrets(path: string): Promise<ClusterSecrets> {
  const text = await readText(path);
  try {
    return secretsFile.parse(JSON.parse(text ?? ""));
  } catch {
    // The parsers' messages would quote the file.
    throw new OperationalError(
      "ERR_CLUSTER_DIRECTORY",
      `${path} is ${text === undefined ? "missing" : "damaged"}. It holds the cluster's ` +
        "certificate authority and passwords: restore it, or create a new cluster with another --dir",
    );
  }
}

async function readText(path: string): Promise<string | undefined> {
  try {
    return (await realDisk.readFile(path, USER_FILE_BYTES_MAX)).toString();
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

/** Each file is replaced atomically, in the given order, and has its mode from its creation. */
async function writeFiles(directory: string, files: readonly SecureFile[]): Promise<void> {
  await makeDirectoryDurably(realDisk, directory);
  for (const { name, text, mode } of files) {
    const path = `${directory}/${name}`;
    if ((await readText(path)) === text) continue;
    await fs.rm(`${path}.tmp`, { force: true });
    await fs.writeFile(`${path}.tmp`, text, { mode, flag: "wx", flush: needsSync(path) });
    await fs.rename(`${path}.tmp`, path);
  }
  await realDisk.syncDirectory(directory);
}
