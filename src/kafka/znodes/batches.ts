/** Whoever reads or writes very many znodes sends this many at a time, which keeps each step short. */
export const ZNODES_AT_ONCE = 500;
