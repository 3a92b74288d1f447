export interface Address {
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
}

export interface HostAndPort {
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number | undefined;
}

const PORT_MAX = 65_535;
const ADDRESS = /^(?:\[([^\]]+)\]|([^\s:[\]]*)|([\da-f]*:[\da-f]*:[\da-f:.]*(?:%[\w.-]+)?)(?=:\d))(?::(\+?\d+)?)?$/i;

/**
 * Parses `host[:[port]]`; undefined if the text is something else. As in Java, an empty host is this machine, and an
 * IPv6 address needs no brackets if a port follows.
 */
export function parseAddress(text: string): HostAndPort | undefined {
  const match = ADDRESS.exec(text);
  if (match === null) return undefined;
  const port = match[4] === undefined ? undefined : Number(match[4]);
  if (port !== undefined && port > PORT_MAX) return undefined;
  return { host: match[1] ?? match[3] ?? (match[2] || "localhost"), port };
}

/** `host:port`, with an IPv6 address in brackets. */
export function formatAddress({ host, port }: Address): string {
  return `${formatHost(host)}:${port}`;
}

/** The host as it is written before a port. */
export function formatHost(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}

export function isConnectable({ host, port }: Address): boolean {
  return Number.isInteger(port) && port >= 0 && port <= PORT_MAX && !host.includes("\0");
}

export function isLoopback(host: string): boolean {
  return /^(localhost|127\.[\d.]+|::1)$/i.test(host);
}

export function sameAddress(a: Address, b: Address): boolean {
  return a.port === b.port && a.host.toLowerCase() === b.host.toLowerCase();
}
