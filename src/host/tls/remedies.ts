import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { OperationalError } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { StoreOrigin, TlsCredentials } from "../tls.ts";
import type { ChainProblem } from "./chain-problems.ts";
import { subjectOf } from "./peer-certificate.ts";

/** A problem with a program's own stores, in the words for its operator. */
export interface StoreProblem {
  readonly code: ChainProblem["code"];
  readonly reason: string;
  readonly action: string;
}

/** Adds the key store's file and the command that fixes it. A new certificate will also be for `hostName`. */
export function describeOwn(problem: ChainProblem, credentials: TlsCredentials, hostName?: string): StoreProblem {
  const { code, cause, advice } = problem;
  const store = credentials.identity?.keyStore;
  const command = commandFor(problem, credentials, hostName);
  return {
    code,
    reason: `${store?.name ?? "the key store"}: its ${cause}`,
    action: command === undefined ? advice : `${advice}. ${command}`,
  };
}

export function problemText({ reason, action }: StoreProblem): string {
  return `${reason}; ${action}`;
}

/** Keeps the cause and the fix apart, for `odradek doctor`. */
export class OwnStoreError extends OperationalError {
  readonly problem: StoreProblem;

  constructor(problem: StoreProblem) {
    super("ERR_TLS_SETTINGS", problemText(problem));
    this.problem = problem;
  }
}

const WITH_CA = "With OpenSSL 3 and the authority's ca.pem and ca.key";
const SIGN = "openssl x509 -req -CA ca.pem -CAkey ca.key -sha256 -days 365 -copy_extensions copy -out new.crt";

function commandFor(
  { remedy, certificate }: ChainProblem,
  { identity, trustStore }: TlsCredentials,
  hostName: string | undefined,
): string | undefined {
  const store = identity?.keyStore;
  const entry = keytoolOptions(store, store?.alias);
  const names = namesOf(certificate, hostName);
  const file = shellWord(store?.path ?? "key.pem");
  const install = `then put ${remedy === "new key" ? "new.key and " : ""}new.crt in place of the old`;
  const request = (key: string): string =>
    `openssl req -new ${key} -utf8 -subj ${openSslSubject(certificate)} -addext extendedKeyUsage=serverAuth,clientAuth` +
    (names === "" ? "" : ` -addext ${shellWord(`subjectAltName=${names}`)}`);
  const reissue = (options: string): string =>
    `keytool -certreq ${options}${names === "" ? "" : ` -ext ${shellWord(`SAN=${names}`)}`} | ${SIGN} && ` +
    `cat ca.pem >> new.crt && keytool -importcert -noprompt ${options} -file new.crt`;
  switch (remedy) {
    case "reissue":
      return `${WITH_CA}: ${entry === undefined ? `${request(`-key ${file}`)} | ${SIGN}, ${install}` : reissue(entry)}`;
    case "new key": {
      if (entry === undefined)
        return `${WITH_CA}: ${request("-newkey rsa:2048 -nodes -keyout new.key")} | ${SIGN}, ${install}`;
      const options = "-keystore new.p12 -alias kafka";
      const create = `keytool -genkeypair -keyalg RSA -keysize 2048 ${options} -dname ${shellWord(subjectOf(certificate))}`;
      return `${WITH_CA}: ${create} && ${reissue(options)}, then use new.p12 as the key store`;
    }
    case "reissue authority": {
      const issuer = certificate.subject === certificate.issuer ? "" : " -CA root.pem -CAkey root.key";
      return (
        `With OpenSSL 3 and its key in ca.key: openssl req -x509 -key ca.key${issuer} -utf8 ` +
        `-subj ${openSslSubject(certificate)} -sha256 -days 3650 -addext keyUsage=keyCertSign,cRLSign -out new-ca.pem, ` +
        "then put new-ca.pem in place of the old in every store"
      );
    }
    case "trust":
      return `With its certificate in ca.pem: ${trustCommand(trustStore, "ca.pem")}`;
    case "complete chain": {
      const append =
        entry === undefined
          ? appendCommand(store, "issuer.pem")
          : `keytool -exportcert -rfc ${entry} | cat - issuer.pem > chain.pem && keytool -importcert -noprompt ${entry} -file chain.pem`;
      return `With its certificate in issuer.pem, for an intermediate: ${append}; for a root: ${trustCommand(trustStore, "issuer.pem")}`;
    }
    case "import reply":
      return entry === undefined
        ? `With the certificate in own.crt: ${trustCommand(trustStore, "own.crt")}`
        : `With the signed certificate followed by its authority's in chain.pem: keytool -importcert -noprompt ${entry} -file chain.pem`;
    case undefined:
      return undefined;
  }
}

/** Undefined for PEM, which keytool can't change. */
function keytoolOptions(store: StoreOrigin | undefined, alias = "ALIAS"): string | undefined {
  if (store?.path === undefined || store.format === "PEM") return undefined;
  return `-keystore ${shellWord(store.path)} -storetype ${store.format} -alias ${shellWord(alias)}`;
}

function trustCommand(store: StoreOrigin | undefined, file: string): string {
  if (store === undefined) return `name ${file} as the trust store`;
  const options = keytoolOptions(store, "added-ca");
  return options === undefined ? appendCommand(store, file) : `keytool -importcert -noprompt ${options} -file ${file}`;
}

function appendCommand(store: StoreOrigin | undefined, file: string): string {
  return store?.path === undefined ? `append the text of ${file}` : `cat ${file} >> ${shellWord(store.path)}`;
}

/** The certificate's host names and addresses, as both tools take them. */
function namesOf({ subjectAltName = "" }: X509Certificate, hostName: string | undefined): string {
  const listed = subjectAltName.split(", ").map((name) => name.replace(/^IP Address:/, "IP:"));
  const added = hostName === undefined ? [] : [`${isIP(hostName) === 0 ? "DNS" : "IP"}:${hostName}`];
  return [...new Set([...listed.filter((name) => /^(DNS|IP):/.test(name)), ...added])].join(",");
}

function openSslSubject(certificate: X509Certificate): string {
  // Despite its type, an empty subject is undefined.
  const subject = (certificate.subject as string | undefined) ?? "";
  return shellWord(`/${subject.replaceAll("/", "\\/").replaceAll("\n", "/")}`);
}
