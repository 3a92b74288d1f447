/**
 * The zstd library sizes its tables for an input of unknown length. Level 12 takes 40 MB for every batch, however small,
 * and level 22 takes 700 MB and half a second.
 */
export const ZSTD_LEVEL_MAX = 9;
