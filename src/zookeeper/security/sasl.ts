import type { Host } from "../../host/host.ts";
import type { KerberosClient, KerberosService, KerberosTarget } from "../../host/kerberos.ts";
import { isKerberosError, REFUSED_TICKET_ADVICE } from "../../host/kerberos/errors.ts";
import { answerGssapi, GSSAPI_TOKEN_BYTES_MAX, GssapiServer } from "../../host/kerberos/gssapi.ts";
import type { Secret } from "../../lib/config/key.ts";
import { errorCode } from "../../lib/error.ts";
import {
  authenticationError,
  DigestClient,
  DigestServer,
  TOKEN_BYTES_MAX,
  type DigestLogin,
  type DigestService,
} from "./digest-md5.ts";

/** ZooKeeper negotiates no SASL mechanism. Each side uses GSSAPI if its JAAS section has Kerberos, and else DIGEST-MD5. */

type SaslHost = Pick<Host, "kerberos" | "random">;

export interface KerberosLogin {
  readonly kerberos: KerberosClient;
  readonly targetOf: (host: string) => KerberosTarget;
}

export type SaslLogin = DigestLogin | KerberosLogin;

/** Whom a port accepts. */
export type SaslUsers =
  | { readonly kind: "digest"; readonly passwords: ReadonlyMap<string, Secret> }
  | {
      readonly kind: "kerberos";
      readonly service: KerberosService;
      /** Throws ERR_AUTHENTICATION for a principal that is not accepted. */
      readonly userOf: (principal: string) => string;
    };

export interface ServerReply {
  readonly token: Buffer | null;
  /** Set once the client has proved who it is. */
  readonly user: string | undefined;
}

/** Fails with an error that `isLoginFailure` accepts, and then for every further token too. */
export type ServerExchange = (token: Buffer) => ServerReply | Promise<ServerReply>;

export interface ClientExchange {
  readonly firstToken: Buffer;
  /** Returns the next token, or undefined once the login has succeeded. Fails like a `ServerExchange`. */
  evaluate(token: Buffer | null): Buffer | undefined | Promise<Buffer>;
  /** Notes that the server has refused the login, and returns the likely cause. */
  refused(): string;
}

export function isLoginFailure(error: unknown): error is Error {
  return errorCode(error) === "ERR_AUTHENTICATION" || isKerberosError(error);
}

export function tokenBytesMax({ kind }: SaslUsers): number {
  return kind === "kerberos" ? GSSAPI_TOKEN_BYTES_MAX : TOKEN_BYTES_MAX;
}

export function serverExchange(host: SaslHost, service: DigestService, users: SaslUsers): ServerExchange {
  if (users.kind === "digest") {
    const digest = new DigestServer(service, users.passwords, host.random);
    return (token) => ({ token: digest.evaluate(token), user: digest.user });
  }
  const gssapi = new GssapiServer(host.kerberos, users.service);
  return async (token) => {
    const step = await gssapi.evaluate(token);
    // Apache's client waits for a response without a token.
    if (step.kind === "authenticated") return { token: null, user: users.userOf(step.principal) };
    return { token: step.token, user: undefined };
  };
}

/** `refusal` is the message for a wrong password. */
export function digestExchange(
  host: SaslHost,
  service: DigestService,
  login: DigestLogin,
  refusal: string,
): ClientExchange {
  const digest = new DigestClient(service, login, host.random);
  return {
    firstToken: Buffer.alloc(0),
    evaluate(token) {
      if (token === null) throw authenticationError("the member refused the login, or has no SASL users");
      return digest.evaluate(token);
    },
    refused: () => refusal,
  };
}

/** Gets a ticket for the member, which may take as long as the KDC does. */
export async function kerberosExchange(
  { kerberos }: SaslHost,
  login: KerberosLogin,
  { host, address }: Pick<KerberosTarget, "host" | "address">,
): Promise<ClientExchange> {
  const context = await kerberos.initiate(login.kerberos, { ...login.targetOf(host), address });
  let hasAnswered = false;
  const refused = (): string => {
    kerberos.reportRefusal(login.kerberos);
    return `the member refused ${context.principal}, and ${REFUSED_TICKET_ADVICE}`;
  };
  return {
    firstToken: context.token,
    evaluate(token) {
      if (hasAnswered) return undefined;
      if (token === null) throw authenticationError(`${refused()}, unless it has no JAAS section for clients`);
      return answerGssapi(kerberos, context, token).then((answer) => {
        hasAnswered = true;
        return answer;
      });
    },
    refused,
  };
}
