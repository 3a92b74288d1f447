/** Why Odradek does not run on this version of Node.js. Undefined for the versions in `engines` of package.json. */
export function nodeVersionProblem(version: string): string | undefined {
  return isSupported(version)
    ? undefined
    : `Odradek needs Node.js 22.12 or newer, or Node.js 20 from 20.19.4 on, not ${version}`;
}

/** Node.js 21 and the first releases of 22 lack functions that were later backported to 20. */
function isSupported(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split(".").map((part) => Number.parseInt(part, 10));
  if (major === 20) return minor === 19 ? patch >= 4 : minor > 19;
  return major === 22 ? minor >= 12 : major > 22;
}
