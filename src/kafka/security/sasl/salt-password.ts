import { pbkdf2Sync } from "node:crypto";
import type { ThreadProgram } from "../../../host/threads.ts";

interface Input {
  readonly password: string;
  readonly salt: Buffer;
  readonly iterations: number;
  readonly hash: string;
  readonly bytes: number;
}

/** SCRAM's key derivation, which is slow by design. */
export const program: ThreadProgram<Input, { readonly salted: Buffer }> = {
  module: new URL("./salt-password.js", import.meta.url),
  run: ({ password, salt, iterations, hash, bytes }) => ({
    salted: pbkdf2Sync(password, salt, iterations, bytes, hash),
  }),
};
