import { className, int, password, string } from "../../../lib/config/key.ts";

/** Security plug-ins and stored passwords. */
export const securityKeys = {
  "security.providers": string(null, {
    importance: "low",
    doc: "Java classes that provide security algorithms; refused on a secured broker",
  }),

  "principal.builder.class": className(null, {
    update: "per-broker",
    doc: "Java class that derives a connection's principal; a secured broker accepts only Kafka's own",
  }),

  "password.encoder.secret": password({
    doc: "Secret used to encrypt passwords stored in ZooKeeper",
  }),
  "password.encoder.old.secret": password({
    doc: "Previous password.encoder.secret, used while rotating it",
  }),
  "password.encoder.keyfactory.algorithm": string(null, {
    importance: "low",
    doc: "Algorithm that derives the password encryption key from the secret",
  }),
  "password.encoder.cipher.algorithm": string("AES/CBC/PKCS5Padding", {
    importance: "low",
    doc: "Cipher used to encrypt stored passwords",
  }),
  "password.encoder.key.length": int(128, {
    importance: "low",
    min: 8,
    doc: "Length of the password encryption key, in bits",
  }),
  "password.encoder.iterations": int(4096, {
    importance: "low",
    min: 1024,
    doc: "Number of iterations used to derive the password encryption key",
  }),
};
