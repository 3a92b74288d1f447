import process from "node:process";

const { ODRADEK_TEST_SEED = "0" } = process.env;
if (!/^\d{1,9}$/.test(ODRADEK_TEST_SEED))
  throw new Error(`ODRADEK_TEST_SEED is "${ODRADEK_TEST_SEED}". Give a number of up to nine digits`);

/** A test adds this to its seeds. It is 0 except in .ci/soak. */
export const SEED_OFFSET = Number(ODRADEK_TEST_SEED);
