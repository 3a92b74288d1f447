import type { Kerberos, KerberosContext, KerberosService } from "../kerberos.ts";
import { kerberosError } from "./errors.ts";

/** The SASL mechanism GSSAPI (RFC 4752), for authentication only, as Kafka and ZooKeeper use it. */

/** Active Directory's tokens have at most 48,000 bytes by default, and can't be configured to exceed this. */
export const GSSAPI_TOKEN_BYTES_MAX = 65_535;
/** The ASN.1 tag with which a client's first token begins. */
export const INITIAL_TOKEN_TAG = 0x60;

const NO_LAYER_BIT = 1;
/** A bit mask of security layers, and three bytes for the size of a layer's buffer. */
const NO_LAYER = Buffer.from([NO_LAYER_BIT, 0, 0, 0]);

export type GssapiStep =
  | { readonly kind: "challenge"; readonly token: Buffer }
  | { readonly kind: "authenticated"; readonly principal: string };

type State =
  | { readonly awaits: "ticket" }
  | { readonly awaits: "acknowledgement" | "choice"; readonly context: KerberosContext }
  | { readonly awaits: "nothing" };

/** The server's side of one exchange. */
export class GssapiServer {
  readonly #kerberos: Kerberos;
  readonly #service: KerberosService;
  #state: State = { awaits: "ticket" };

  constructor(kerberos: Kerberos, service: KerberosService) {
    this.#kerberos = kerberos;
    this.#service = service;
  }

  /** Rejects as `Kerberos` does, after which every further token fails too. */
  async evaluate(token: Buffer): Promise<GssapiStep> {
    const state = this.#state;
    this.#state = { awaits: "nothing" };
    if (state.awaits === "nothing") throw kerberosError("the GSSAPI exchange has already ended");
    if (state.awaits === "ticket") return this.#accept(token);
    return state.awaits === "choice" ? this.#finish(state.context, token) : this.#offer(state.context);
  }

  async #accept(token: Buffer): Promise<GssapiStep> {
    if (token[0] !== INITIAL_TOKEN_TAG) throw kerberosError("the client's first message is not a Kerberos token");
    const context = await this.#kerberos.accept(this.#service, token);
    // Only a client that asks for mutual authentication gets a token, which it acknowledges.
    if (context.token.length === 0) return this.#offer(context);
    this.#state = { awaits: "acknowledgement", context };
    return { kind: "challenge", token: context.token };
  }

  async #offer(context: KerberosContext): Promise<GssapiStep> {
    const token = await this.#kerberos.wrap(context, NO_LAYER);
    this.#state = { awaits: "choice", context };
    return { kind: "challenge", token };
  }

  /** As in Apache, the authorization id that follows the choice is ignored. The user is the one in the ticket. */
  async #finish(context: KerberosContext, token: Buffer): Promise<GssapiStep> {
    requireNoLayer(await this.#kerberos.unwrap(context, token));
    return { kind: "authenticated", principal: context.principal };
  }
}

/**
 * A client sends its context's token, and then this answer to the server's challenge. Only a server with the service's
 * key can have signed that challenge.
 */
export async function answerGssapi(kerberos: Kerberos, context: KerberosContext, challenge: Buffer): Promise<Buffer> {
  requireNoLayer(await kerberos.unwrap(context, challenge));
  return kerberos.wrap(context, Buffer.concat([NO_LAYER, Buffer.from(context.principal)]));
}

function requireNoLayer(message: Buffer): void {
  if (message.length < NO_LAYER.length || (message.readUInt8(0) & NO_LAYER_BIT) === 0)
    throw kerberosError("the peer requires a SASL security layer, which is not supported: use TLS for encryption");
}
