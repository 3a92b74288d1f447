import { OperationalError } from "../../lib/error.ts";

/** The name of the default entity of a type in /config. It is stored literally, not sanitised. */
export const defaultEntity = "<default>";

/**
 * Encodes a user or client name as a znode name: URL encoding of its UTF-8 bytes, except for letters, digits, `.`, `-`
 * and `_`. Source: clients/…/common/utils/Sanitizer.java.
 */
export function sanitizeName(name: string): string {
  return name.replaceAll(/[^A-Za-z0-9._-]+/g, (others) =>
    Buffer.from(others).toString("hex").toUpperCase().replaceAll(/../g, "%$&"),
  );
}

/** Reverses `sanitizeName`. A `+` means a space, as in URL encoding. Throws ERR_ZNODE_NAME on an invalid escape. */
export function desanitizeName(sanitized: string): string {
  try {
    return decodeURIComponent(sanitized.replaceAll("+", " "));
  } catch (error) {
    throw new OperationalError(
      "ERR_ZNODE_NAME",
      `"${sanitized}" is not a URL-encoded name; remove its znode under /config`,
      { cause: error },
    );
  }
}

// oxlint-disable-next-line no-control-regex -- the pattern exists to reject control characters
const NOT_IN_PATHS = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]|\/\.{0,2}(?:\/|$)/;

export function isValidPath(path: string): boolean {
  return !NOT_IN_PATHS.test(path);
}

/**
 * Validates a path that contains a client-supplied name. Throws ERR_ZNODE_NAME if ZooKeeper would reject it
 * (PathUtils.validatePath).
 */
export function checkPath(path: string): string {
  if (!isValidPath(path))
    throw new OperationalError("ERR_ZNODE_NAME", `${JSON.stringify(path)} is not a valid znode path`);
  return path;
}
