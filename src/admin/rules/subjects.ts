/** Reads a certificate's subject as people and tools write it. Brokers compare it as text, in the form of RFC 2253. */

const KEYWORD = String.raw`(?:CN|OU|O|L|ST|S|C|DC|UID|STREET|E|EMAILADDRESS|\d+(?:\.\d+)+)`;
const BEGINS_SUBJECT = new RegExp(String.raw`^/?${KEYWORD} ?=`, "i");
const HOLDS_SUBJECT = new RegExp(String.raw`^(?:[\w.]+ ?=.*[,;/] *|/)?${KEYWORD} ?=`, "i");
/** What openssl and keytool print before a subject. */
const LABEL = /^(?:subject ?= ?|Subject: |Owner: )/;
const NEXT_ATTRIBUTE = /(?<!\\)[,;] *(?=[\w.]+ ?=)/;
const NEXT_AFTER_SLASH = /\/(?=[\w.]+=)/;
/** OpenSSL's bytes of a character beyond ASCII, another escape, the next attribute of a set, or what Java escapes. */
const SPECIAL = /(?<bytes>(?:\\[89a-f][\da-f])+)|\\.|\+[\w.]+=#?|(?<bare>[,=+<>#;])/gi;
const EMAIL = "1.2.840.113549.1.9.1";
const IA5_STRING = 0x16;

export function beginsSubject(name: string): boolean {
  return BEGINS_SUBJECT.test(name);
}

export function isSubject(name: string): boolean {
  return HOLDS_SUBJECT.test(name.replace(LABEL, ""));
}

/** Whether Java prints one of the attributes as a number and bytes. Those depend on how the certificate encodes it. */
export function hasUnnamedAttribute(subject: string): boolean {
  return subject.split(NEXT_ATTRIBUTE).some((one) => !beginsSubject(one) || /^[\d.]+=(?!#)/.test(one));
}

/** Whether the name is one attribute that many certificates share. YAML leaves these when it splits a subject. */
export function isSubjectPart(name: string): boolean {
  return /^(?:OU|O|L|ST|C|DC)=(?:\\.|[^\\,+])*$/.test(name);
}

/** A subject in lower case keeps its keywords, because ssl.principal.mapping.rules can ask for that. */
export function javaSubject(printed: string): string {
  const written = printed.replace(LABEL, "");
  const hasSlashes = written.startsWith("/");
  const attributes = hasSlashes ? written.slice(1).split(NEXT_AFTER_SLASH) : written.split(NEXT_ATTRIBUTE);
  const isFromOpenSsl = hasSlashes || /^\w+ = /.test(written) || /^subject[:=].*, [\w.]+=/i.test(printed);
  const keepsCase = written === written.toLowerCase();
  // OpenSSL begins at the other end.
  return (isFromOpenSsl ? attributes.toReversed() : attributes).map((one) => javaAttribute(one, keepsCase)).join(",");
}

function javaAttribute(attribute: string, keepsCase: boolean): string {
  const at = attribute.indexOf("=");
  const keyword = attribute.slice(0, at).trim();
  const upper = keyword.toUpperCase();
  const written = attribute.slice(at + 1).trimStart();
  const value = (written.endsWith("\\ ") ? written : written.trimEnd()).replace(/^"(.*)"$/s, "$1");
  if (upper === "E" || upper === "EMAILADDRESS") {
    const bytes = new TextEncoder().encode(value);
    return `${EMAIL}=#${[IA5_STRING, bytes.length, ...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join("")}`;
  }
  const javaKeyword = upper === "S" ? "ST" : upper;
  return `${keepsCase ? keyword : javaKeyword}=${/^#[\da-f]+(?:$|\+)/.test(value) ? value : javaValue(value)}`;
}

function javaValue(value: string): string {
  return value.replace(SPECIAL, (found, bytes?: string, bare?: string) => {
    if (bytes === undefined) return bare === undefined ? found : `\\${bare}`;
    const codes = bytes.split("\\").slice(1);
    return new TextDecoder().decode(Uint8Array.from(codes, (code) => Number.parseInt(code, 16)));
  });
}
