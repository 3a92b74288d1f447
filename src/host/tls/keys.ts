import { boolean } from "../../lib/config/key.ts";

export const ALLOW_WEAK = "odradek.ssl.allow.weak.certificates";

/** Brokers, members and clients all have this config. Apache's programs do not know it, and start anyway. */
export const weakCertificateKeys = {
  [ALLOW_WEAK]: boolean(false, {
    importance: "low",
    doc: "Whether TLS accepts SHA-1 signatures and an expired authority in the trust store, as Java does; for migrations only",
  }),
};
