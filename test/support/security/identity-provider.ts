import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { exportJWK, generateKeyPair, SignJWT, type JWTPayload } from "jose";

export interface IdentityProvider {
  /** Serves the key set at /keys, and at /token a token for any client whose secret is `secret`. */
  readonly url: string;
  /** The path of each request so far. */
  readonly requests: string[];
  /** HTTP status codes that replace the next responses. */
  readonly failures: number[];
  sign(claims: JWTPayload): Promise<string>;
  /** Replaces the signing key, and withdraws the old one. */
  rotate(): Promise<void>;
  close(): void;
}

/** An OAuth identity provider on loopback. Its tokens are for the audience `kafka`, and last an hour. */
export async function startIdentityProvider(): Promise<IdentityProvider> {
  let generation = 0;
  let keys = await generateKeyPair("ES256");
  const requests: string[] = [];
  const failures: number[] = [];
  const sign = (claims: JWTPayload): Promise<string> => {
    const iat = Math.floor(Date.now() / 1000);
    return new SignJWT({ iss: "provider", aud: "kafka", iat, exp: iat + 3600, ...claims })
      .setProtectedHeader({ alg: "ES256", kid: `key${generation}` })
      .sign(keys.privateKey);
  };
  const answer = async (path: string, authorization: string, form: string): Promise<[number, object]> => {
    requests.push(path);
    const failure = failures.shift();
    if (failure !== undefined) return [failure, {}];
    if (path === "/keys") return [200, { keys: [{ ...(await exportJWK(keys.publicKey)), kid: `key${generation}` }] }];
    const [sub = "", secret] = Buffer.from(authorization.replace("Basic ", ""), "base64").toString().split(":");
    if (secret !== "secret" || new URLSearchParams(form).get("grant_type") !== "client_credentials") return [401, {}];
    return [200, { access_token: await sign({ sub }), token_type: "Bearer" }];
  };
  const server = createServer((request, response) => {
    void text(request)
      .then((form) => answer(request.url ?? "", request.headers.authorization ?? "", form))
      .then(([status, body]) => response.writeHead(status).end(JSON.stringify(body)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    failures,
    sign,
    rotate: async () => {
      keys = await generateKeyPair("ES256");
      generation++;
    },
    close: () => server.close().closeAllConnections(),
  };
}
