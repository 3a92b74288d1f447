import { run } from "../harness/processes.ts";
import { REALM, type Kdc } from "./kdc.ts";

const AES_256 = 18;

export async function aesKeyOf(kdc: Kdc, principal: string): Promise<Buffer> {
  const { stdout } = await run("klist", ["-kKe", kdc.keytab(principal)], { env: kdc.toolEnvironment });
  return Buffer.from(/aes256-cts-hmac-sha1-96\) +\(0x(\w+)/.exec(stdout)?.[1] ?? "", "hex");
}

/** A keytab with any names and versions, as ktutil can write one. */
export function keytabOf(entries: readonly (readonly [name: string, version: number, aesKey: Buffer])[]): Buffer {
  const counted = (bytes: Iterable<number>): number[] => [0, [...bytes].length, ...bytes];
  const records = entries.flatMap(([name, version, key]) => {
    const parts = name.split("/");
    const texts = [REALM, ...parts].flatMap((text) => counted(Buffer.from(text)));
    const [nameType, time] = [
      [0, 0, 0, 1],
      [0, 0, 0, 0],
    ];
    return [0, 0, ...counted([0, parts.length, ...texts, ...nameType, ...time, version, 0, AES_256, ...counted(key)])];
  });
  return Buffer.from([5, 2, ...records]);
}
