import { NO_TOKEN, OTHER_IDENTITY, secretsEqual, type ClientLogin, type ServerExchange } from "./mechanism.ts";

/** SASL PLAIN (RFC 4616). Source of the messages for clients: PlainSaslServer.java. */

export function plainServer(passwordOf: (user: string) => string | undefined): ServerExchange {
  return (token) => {
    const parts = token.toString().split("\0", 4);
    const [identity = "", user = "", password = ""] = parts;
    if (parts.length !== 3) {
      const message = `Invalid SASL/PLAIN response: expected 3 tokens, got ${parts.length}`;
      return { kind: "failed", reason: "malformed PLAIN message", message };
    }
    if (user === "" || password === "") {
      const reason = `${user === "" ? "username" : "password"} not specified`;
      return { kind: "failed", reason, message: `Authentication failed: ${reason}` };
    }
    const expected = passwordOf(user);
    const matches = secretsEqual(password, expected ?? "");
    const message = "Authentication failed: Invalid username or password";
    if (expected === undefined) return { kind: "failed", reason: "unknown user", message };
    if (!matches) return { kind: "failed", reason: "wrong password", message, user };
    return identity === "" || identity === user ? { kind: "authenticated", token: NO_TOKEN, user } : OTHER_IDENTITY;
  };
}

export function plainLogin(user: string, password: string): ClientLogin {
  return async (send) => {
    await send(Buffer.from(`\0${user}\0${password}`));
  };
}
