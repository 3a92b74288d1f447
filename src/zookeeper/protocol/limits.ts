/** What a member accepts from a client, besides jute.maxbuffer. docs/reference/limits.md explains the figures. */

/** A connect request has 45 bytes. */
export const CONNECT_BYTES_MAX = 1024;
/** All that a client may send until it has logged in, where that is required. A Kerberos ticket is extra. */
export const BYTES_BEFORE_LOGIN_MAX = 16 * 1024;
/** The body of an auth or SASL packet. A Kerberos ticket is extra. */
export const AUTH_BYTES_MAX = 8 * 1024;
/** The ids that one connection may hold. Each write carries them to the leader. */
export const IDS_MAX = 64;

/** Of a new znode or watch. V8 hashes only the length of a longer string, which makes a Map of such keys quadratic. */
export const PATH_CHARS_MAX = 16_383;
/** How many levels below the root a recursive watch or a quota may be. Every write looks for them on each level. */
export const SUBTREE_DEPTH_MAX = 32;

export const ACL_ENTRIES_MAX = 1024;
export const ACL_ID_CHARS_MAX = 4096;

export const MULTI_OPERATIONS_MAX = 10_000;
/** A multiRead is refused if it has operations left when its results have reached this size. */
export const MULTI_READ_BYTES_MAX = 4 * 1024 * 1024;

/** Memory for watches that no znode bounds: those on missing znodes, and persistent ones. All clients share it. */
export const LOOSE_WATCH_BYTES_MAX = 64 * 1024 * 1024;
/** What each connection may use for such watches even if the others have taken all. */
export const LOOSE_WATCH_BYTES_OWN = 64 * 1024;
