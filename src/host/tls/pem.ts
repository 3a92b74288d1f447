import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { wrongPassword, type StoreContent, type StorePasswords } from "./store-content.ts";

const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----((?:[^-]|-(?!-))*)-----END \1-----/g;

/** Reads certificates and private keys. Line breaks are optional, because a properties file drops them. */
export function readPem(text: string, passwords: StorePasswords): StoreContent {
  const keys: KeyObject[] = [];
  const certificates: X509Certificate[] = [];
  for (const [block, label = "", body = ""] of text.matchAll(BLOCK)) {
    if (label.endsWith("CERTIFICATE")) certificates.push(new X509Certificate(Buffer.from(body, "base64")));
    else if (label.endsWith("PRIVATE KEY") && passwords.readsKeys) {
      // OpenSSL's older encrypted keys have header lines, which must stay as they are.
      const lines = body.replace(/\s/g, "").replace(/.{1,64}/g, "$&\n");
      const key = body.includes(":") ? block : `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
      keys.push(block.includes("ENCRYPTED") ? decrypt(key, passwords.key) : createPrivateKey(key));
    }
  }
  return { keys, certificates, trusted: certificates };
}

function decrypt(key: string, passphrase: string | undefined): KeyObject {
  try {
    return createPrivateKey({ key, passphrase: passphrase ?? "" });
  } catch {
    throw wrongPassword("key", passphrase);
  }
}
