/**
 * Identifies a file within one boot of one machine. A copy of the file has another identity, even on a cloned disk, and
 * so does the same file after a reboot. Resolves with undefined if the file is missing or the system cannot tell.
 */
export type FileIdentity = (path: string) => Promise<string | undefined>;
