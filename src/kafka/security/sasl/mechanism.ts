import { createHash, timingSafeEqual } from "node:crypto";
import { OperationalError } from "../../../lib/error.ts";

export const scramMechanisms = ["SCRAM-SHA-256", "SCRAM-SHA-512"] as const;
export type ScramMechanism = (typeof scramMechanisms)[number];

export const mechanisms = ["PLAIN", ...scramMechanisms, "OAUTHBEARER", "GSSAPI"] as const;
export type Mechanism = (typeof mechanisms)[number];

export type PasswordMechanism = "PLAIN" | ScramMechanism;

export function isMechanism(name: string): name is Mechanism {
  return mechanisms.some((known) => known === name);
}

export function isScram(name: string): name is ScramMechanism {
  return scramMechanisms.some((known) => known === name);
}

export function usesPassword(name: string): name is PasswordMechanism {
  return name === "PLAIN" || isScram(name);
}

/** The server's answer to one message. No text in it quotes the message, any part of which may be a secret. */
export type ServerStep =
  | {
      readonly kind: "challenge";
      readonly token: Buffer;
      /** Set if the challenge reports a failure: why, for the log. */
      readonly refusal?: string;
      /** Set if the challenge rests on this user's credential. */
      readonly user?: string;
    }
  | { readonly kind: "authenticated"; readonly token: Buffer; readonly user: string; readonly expiresWallMs?: number }
  | {
      readonly kind: "failed";
      /** For the log. */
      readonly reason: string;
      /** For the client. Without it, the client learns only that its credentials are invalid. */
      readonly message?: string;
      /** Set only if the user exists or has existed: an unknown name may be a misplaced password. */
      readonly user?: string;
      /** The connection then closes without a response, because clients do not retry after a refusal. */
      readonly isTemporary?: boolean;
    };

/** The server's side of one authentication. It gets no further message once it has succeeded or failed. */
export type ServerExchange = (token: Buffer) => ServerStep | Promise<ServerStep>;

/** The client's side of one authentication. `send` resolves with the server's answer, or rejects on an error. */
export type ClientLogin = (send: (token: Buffer) => Promise<Buffer>, brokerHost: string) => Promise<void>;

export const NO_TOKEN = Buffer.alloc(0);

export const OTHER_IDENTITY: ServerStep = {
  kind: "failed",
  reason: "the client asked to act as another user",
  message: "Authentication failed: Client requested an authorization id that is different from username",
};

/** Compares in constant time. Hashing first keeps the lengths secret too. */
export function secretsEqual(a: Buffer | string, b: Buffer | string): boolean {
  return timingSafeEqual(createHash("sha256").update(a).digest(), createHash("sha256").update(b).digest());
}

/** Escapes a name for a SCRAM or OAUTHBEARER message (RFC 5802, saslname). */
export function encodeSaslName(name: string): string {
  return name.replaceAll("=", "=3D").replaceAll(",", "=2C");
}

/** Returns undefined for an invalid escape. */
export function decodeSaslName(text: string): string | undefined {
  return /=(?!2C|3D)/.test(text) ? undefined : text.replaceAll("=2C", ",").replaceAll("=3D", "=");
}

export function loginFailure(problem: string): OperationalError {
  return new OperationalError("SASL_AUTHENTICATION_FAILED", problem);
}
