/** Reads a certificate's subject as people and tools write it. Brokers compare it as text, in the form of RFC 2253. */

const KEYWORD = String.raw`(?:CN|OU|O|L|ST|S|C|DC|UID|STREET|E|EMAILADDRESS|\d+(?:\.\d+)+)`;
const BEGINS_SUBJECT = new RegExp(String.raw`^/?${KEYWORD} ?=`, "i");
const NEXT_ATTRIBUTE = /(?<!\\)[,;] *(?=[\w.]+ ?=)/;
const NEXT_AFTER_SLASH = /\/(?=[\w.]+=)/;
const EMAIL = "1.2.840.113549.1.9.1";
const IA5_STRING = 0x16;

export function isSubject(name: string): boolean {
  return BEGINS_SUBJECT.test(name);
}

/** Whether the name is one attribute that many certificates share. YAML leaves these when it splits a subject. */
export function isSubjectPart(name: string): boolean {
  return /^(?:OU|O|L|ST|C|DC)=(?:\\.|[^\\,+])*$/.test(name);
}

/** A subject in lower case keeps its keywords, because ssl.principal.mapping.rules can ask for that. */
export function javaSubject(written: string): string {
  const hasSlashes = written.startsWith("/");
  const attributes = hasSlashes ? written.slice(1).split(NEXT_AFTER_SLASH) : written.split(NEXT_ATTRIBUTE);
  const isFromOpenSsl = hasSlashes || /^\w+ = /.test(written);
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
  return `${keepsCase ? keyword : javaKeyword}=${value.replace(/(?<!\\),/g, "\\,")}`;
}
