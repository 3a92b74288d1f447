import { className, int, password, string } from "../../../lib/config/key.ts";

const onlyJvm = "Java classes can't be loaded";
const noEncoder = "storing passwords in ZooKeeper is not supported yet";

/** Security plug-ins and stored passwords. */
export const securityKeys = {
  "security.providers": string(null, {
    importance: "low",
    doc: "Java classes that provide security algorithms",
    noEffect: onlyJvm,
  }),

  "principal.builder.class": className(null, {
    update: "per-broker",
    doc: "Java class that derives a connection's principal",
    noEffect: onlyJvm,
  }),

  "password.encoder.secret": password({
    doc: "Secret used to encrypt passwords stored in ZooKeeper",
    noEffect: noEncoder,
  }),
  "password.encoder.old.secret": password({
    doc: "Previous password.encoder.secret, used while rotating it",
    noEffect: noEncoder,
  }),
  "password.encoder.keyfactory.algorithm": string(null, {
    importance: "low",
    doc: "Algorithm that derives the password encryption key from the secret",
    noEffect: noEncoder,
  }),
  "password.encoder.cipher.algorithm": string("AES/CBC/PKCS5Padding", {
    importance: "low",
    doc: "Cipher used to encrypt stored passwords",
    noEffect: noEncoder,
  }),
  "password.encoder.key.length": int(128, {
    importance: "low",
    min: 8,
    doc: "Length of the password encryption key, in bits",
    noEffect: noEncoder,
  }),
  "password.encoder.iterations": int(4096, {
    importance: "low",
    min: 1024,
    doc: "Number of iterations used to derive the password encryption key",
    noEffect: noEncoder,
  }),
};
