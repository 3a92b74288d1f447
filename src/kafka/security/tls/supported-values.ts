/** The values that mean what Node's TLS does, for the configs that choose Java implementations and algorithms. */
const SUPPORTED: Readonly<Record<string, readonly string[]>> = {
  "ssl.protocol": ["TLSv1.3", "TLSv1.2", "TLS", "SSL"],
  "ssl.keystore.type": ["JKS", "PKCS12", "PEM", "JCEKS"],
  "ssl.truststore.type": ["JKS", "PKCS12", "PEM", "JCEKS"],
  "ssl.endpoint.identification.algorithm": ["https", ""],
  "ssl.provider": ["", "SunJSSE"],
  "ssl.keymanager.algorithm": ["SunX509", "PKIX", "NewSunX509"],
  "ssl.trustmanager.algorithm": ["PKIX", "SunPKIX", "SunX509", "X509", "X.509"],
  "ssl.secure.random.implementation": ["", "NativePRNG", "NativePRNGNonBlocking", "SHA1PRNG", "DRBG"],
  "ssl.engine.factory.class": ["", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"],
  "security.providers": [""],
};

/** Java has had the older ones disabled since 2021, so a list may name them without getting them. */
const PROTOCOLS = ["TLSv1.3", "TLSv1.2", "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello"];

export const checkedSslKeys: readonly string[] = [...Object.keys(SUPPORTED), "ssl.enabled.protocols"];

/** Whether `key` chooses among Java's implementations or algorithms. */
export function choosesJavaImplementation(key: string): boolean {
  return Object.hasOwn(SUPPORTED, key);
}

/** Why a broker or a client can't honour this value of one of `checkedSslKeys`; undefined if it can. */
export function unsupportedSslValue(key: string, text: string): string | undefined {
  if (key === "ssl.enabled.protocols") {
    const names = text
      .split(",")
      .map((item) => item.trim())
      .filter((name) => name !== "");
    const isUsable = names.length === 0 || names.includes("TLSv1.2") || names.includes("TLSv1.3");
    return isUsable && names.every((name) => PROTOCOLS.includes(name))
      ? undefined
      : "expected TLSv1.2, TLSv1.3 or both";
  }
  const values = SUPPORTED[key];
  if (values === undefined || values.some((value) => value.toLowerCase() === text.toLowerCase())) return undefined;
  const choices = values.map((value) => (value === "" ? "an empty value" : value));
  return `not supported, since TLS is that of Node.js and Java classes can't be loaded: expected ${choices.join(" or ")}`;
}

/** Whether `key` is the type of a store that has no file. Java never looks at such a type. */
export function isTypeOfAbsentStore(key: string, valueOf: (key: string) => string | undefined): boolean {
  return /^ssl\.(key|trust)store\.type$/.test(key) && (valueOf(key.replace(/type$/, "location")) ?? "") === "";
}
