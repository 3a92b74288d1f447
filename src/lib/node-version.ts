/** Tarballs, images and wheels bring this Node.js along, because later ones need libatomic, which a minimal server lacks. */
const PACKED_MAJOR = 24;

/** Why Odradek does not run on this version of Node.js. Undefined from the one that it brings along on. */
export function nodeVersionProblem(version: string): string | undefined {
  return Number.parseInt(version, 10) >= PACKED_MAJOR ? undefined : `Odradek needs Node.js 26 or newer, not ${version}`;
}
