import { createDecipheriv, getCiphers } from "node:crypto";
import { UnsupportedCipher } from "./store-content.ts";

export interface Cipher {
  /** OpenSSL's name. The key's length tells the variants of rc2-cbc and rc4 apart. */
  readonly name: string;
  readonly key: Buffer;
  readonly iv: Buffer;
}

/** Undefined if the padding shows that the key is wrong. Node's OpenSSL has DES, RC2 and RC4 turned off. */
export async function decipher({ name, key, iv }: Cipher, data: Buffer): Promise<Buffer | undefined> {
  if (name === "des-cbc") return decipher({ name: "des-ede3-cbc", key: Buffer.concat([key, key, key]), iv }, data);
  if (name === "rc2-cbc") return rc2(key, iv, data);
  if (name === "rc4") return rc4(key, data);
  if (!getCiphers().includes(name)) throw new UnsupportedCipher(name);
  const stream = createDecipheriv(name, key, iv);
  try {
    return Buffer.concat([stream.update(data), stream.final()]);
  } catch {
    return undefined;
  }
}

async function rc2(key: Buffer, iv: Buffer, data: Buffer): Promise<Buffer | undefined> {
  const { default: forge } = await import("node-forge");
  const stream = forge.rc2.createDecryptionCipher(key.toString("latin1"), key.length * 8);
  stream.start(iv.toString("latin1"));
  stream.update(forge.util.createBuffer(data.toString("latin1")));
  return stream.finish() ? Buffer.from(stream.output.getBytes(), "latin1") : undefined;
}

function rc4(key: Buffer, data: Buffer): Buffer {
  const state = Buffer.from(Array.from({ length: 256 }, (_, index) => index));
  let j = 0;
  const swap = (i: number, extra: number): number => {
    const a = state.readUInt8(i);
    j = (j + a + extra) & 0xff;
    const b = state.readUInt8(j);
    [state[i], state[j]] = [b, a];
    return state.readUInt8((a + b) & 0xff);
  };
  for (let i = 0; i < 256; i++) swap(i, key.readUInt8(i % key.length));
  j = 0;
  return Buffer.from(data.map((byte, index) => byte ^ swap((index + 1) & 0xff, 0)));
}
