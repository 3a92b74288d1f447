import type { Host } from "../../../host/host.ts";
import type { Random } from "../../../host/random.ts";
import {
  decodeSaslName,
  encodeSaslName,
  loginFailure,
  OTHER_IDENTITY,
  secretsEqual,
  type ClientLogin,
  type ScramMechanism,
  type ServerExchange,
  type ServerStep,
} from "./mechanism.ts";
import {
  base64,
  clientKey,
  credentialOf,
  digest,
  hmac,
  ITERATIONS_MIN,
  saltPassword,
  type SaltedPassword,
  type ScramCredential,
} from "./scram-credential.ts";

/** SCRAM (RFC 5802) without channel binding, as in Kafka. Source: ScramSaslServer.java, ScramSaslClient.java. */

const NONCE_BYTES = 24;
/** A server chooses the number of iterations, and with it how long the client computes. */
const LOGIN_ITERATIONS_MAX = 1_000_000;

const CLIENT_FIRST = /^(n,(?:a=([^,\0]+))?,)(n=([^,\0]+),r=([!-+\--~]+)(,.*)?)$/s;
const SERVER_FIRST = /^r=([^,]+),s=([^,]*),i=(\d{1,10})(?:,.*)?$/s;
const CLIENT_FINAL = /^(c=([^,]*),r=([^,]+)(?:,[^,]*)*?),p=([^,]*)$/s;
const MALFORMED: ServerStep = { kind: "failed", reason: "malformed SCRAM message" };

/** What the server remembers between the client's two messages. */
interface Challenge {
  readonly user: string;
  readonly credential: ScramCredential;
  readonly header: string;
  readonly nonce: string;
  readonly transcript: string;
}

export function scramServer(
  mechanism: ScramMechanism,
  credentialFor: (user: string) => ScramCredential | undefined,
  random: Random,
  isKnown: (user: string) => boolean = () => false,
): ServerExchange {
  let challenge: Challenge | undefined;
  return (token) => {
    if (challenge !== undefined) return verifyProof(mechanism, challenge, token.toString());
    const [, header, identity, bare, name = "", clientNonce, extensions = ""] =
      CLIENT_FIRST.exec(token.toString()) ?? [];
    const user = decodeSaslName(name);
    if (header === undefined || user === undefined) return MALFORMED;
    if (/,tokenauth=true(?:,|$)/i.test(extensions)) {
      const reason = "delegation tokens are not supported";
      return { kind: "failed", reason, message: `Authentication failed: ${reason}` };
    }
    if (identity !== undefined && identity !== name) return OTHER_IDENTITY;
    const credential = credentialFor(user);
    if (credential === undefined)
      return { kind: "failed", reason: `the user has no ${mechanism} credential`, ...(isKnown(user) && { user }) };
    if (credential.iterations < ITERATIONS_MIN)
      return { kind: "failed", reason: `the stored credential has fewer than ${ITERATIONS_MIN} iterations`, user };
    const nonce = `${clientNonce}${newNonce(random)}`;
    const first = `r=${nonce},s=${credential.salt.toString("base64")},i=${credential.iterations}`;
    challenge = { user, credential, header, nonce, transcript: `${bare},${first}` };
    return { kind: "challenge", token: Buffer.from(first), user };
  };
}

function verifyProof(mechanism: ScramMechanism, challenge: Challenge, message: string): ServerStep {
  const { user, credential } = challenge;
  // oxlint-disable-next-line odradek/no-message-matching -- a message of the protocol
  const [, withoutProof, binding, nonce = "", proofText] = CLIENT_FINAL.exec(message) ?? [];
  const proof = base64(proofText);
  // librdkafka before 2.6.1 puts its own nonce in front a second time.
  if (proof === undefined || base64(binding)?.toString() !== challenge.header || !nonce.endsWith(challenge.nonce))
    return MALFORMED;
  const transcript = `${challenge.transcript},${withoutProof}`;
  const key = xor(proof, hmac(mechanism, credential.storedKey, transcript));
  if (!secretsEqual(digest(mechanism, key), credential.storedKey))
    return { kind: "failed", reason: "wrong password", user };
  const signature = hmac(mechanism, credential.serverKey, transcript);
  return { kind: "authenticated", user, token: Buffer.from(`v=${signature.toString("base64")}`) };
}

/** Its connections share one key derivation for as long as the user's salt stays the same. */
export function scramLogin(
  host: Pick<Host, "threads" | "random">,
  mechanism: ScramMechanism,
  user: string,
  password: string,
): ClientLogin {
  let last: { readonly id: string; readonly salted: Promise<SaltedPassword> } | undefined;
  const derive = (salt: Buffer, iterations: number): Promise<SaltedPassword> => {
    const id = `${salt.toString("base64")},${iterations}`;
    if (last?.id !== id) last = { id, salted: saltPassword(host, mechanism, password, iterations, salt) };
    return last.salted.catch((error: unknown) => {
      last = undefined;
      throw error;
    });
  };
  return async (send) => {
    const clientNonce = newNonce(host.random);
    const bare = `n=${encodeSaslName(user)},r=${clientNonce}`;
    const first = (await send(Buffer.from(`n,,${bare}`))).toString();
    const [, nonce = "", saltText, count] = SERVER_FIRST.exec(first) ?? [];
    const [salt, iterations] = [base64(saltText), Number(count)];
    if (salt === undefined || !nonce.startsWith(clientNonce)) throw loginFailure("its SCRAM challenge is malformed");
    if (iterations < ITERATIONS_MIN || iterations > LOGIN_ITERATIONS_MAX)
      throw loginFailure(`it asks for ${iterations} iterations; expected ${ITERATIONS_MIN} to ${LOGIN_ITERATIONS_MAX}`);
    const salted = await derive(salt, iterations);
    const { storedKey, serverKey } = credentialOf(mechanism, salted);
    const withoutProof = `c=${Buffer.from("n,,").toString("base64")},r=${nonce}`;
    const transcript = `${bare},${first},${withoutProof}`;
    const proof = xor(clientKey(mechanism, salted), hmac(mechanism, storedKey, transcript));
    const [final = ""] = (await send(Buffer.from(`${withoutProof},p=${proof.toString("base64")}`)))
      .toString()
      .split(",");
    if (!secretsEqual(final, `v=${hmac(mechanism, serverKey, transcript).toString("base64")}`))
      throw loginFailure("it did not prove that it knows this user's credential; check the broker's address");
  };
}

function newNonce(random: Random): string {
  return random.bytes(NONCE_BYTES).toString("hex");
}

function xor(a: Buffer, b: Buffer): Buffer {
  return Buffer.from(a.map((byte, index) => byte ^ (b[index] ?? 0)));
}
