/** The values of krb5.conf, as Java reads them. It ignores one that is invalid. Sources: Config.java, KdcComm.java. */

export const KDC_TIMEOUT_MS = 30_000;

export function positiveNumber(text = ""): number | undefined {
  return /^\+?\d{1,9}$/.test(text) && Number(text) > 0 ? Number(text) : undefined;
}

/** `kdc_timeout` is in milliseconds, unless it ends with an s. */
export function kdcTimeoutMs(text = ""): number | undefined {
  const seconds = /^\d{1,6}s$/.test(text) ? positiveNumber(text.slice(0, -1)) : undefined;
  return seconds === undefined ? positiveNumber(text) : seconds * 1000;
}

export function isFalse(text = ""): boolean {
  return /^(?:false|no)$/i.test(text);
}
