/**
 * Whether a request's Host header names this server. The owner of a foreign name can point it at this machine, and a
 * browser would then treat the server as that site. An IP address cannot be pointed elsewhere.
 */
export function hostHeaderCheck(names: readonly string[]): (header: string | undefined) => boolean {
  const known = new Set(["localhost", ...names.map((name) => name.toLowerCase())]);
  return (header = "") => {
    const name = header.toLowerCase().replace(/:\d+$/, "");
    return known.has(name) || /^(\d{1,3}(\.\d{1,3}){3}|\[[\da-f:.]+\])$/.test(name);
  };
}
