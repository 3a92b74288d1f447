import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { run } from "../harness/processes.ts";

/** Makes keys, certificates and stores with openssl and keytool, in a directory of its own. */
export class StoreFactory {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  path(name: string): string {
    return join(this.#directory, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), "utf8");
  }

  write(name: string, content: string | Buffer): void {
    writeFileSync(this.path(name), content);
  }

  /** Runs shell commands, with the functions below. keytool never asks for the password, which is hunter2. */
  async run(commands: string): Promise<void> {
    const { code, stdout, stderr } = await run("bash", ["-ec", `${FUNCTIONS}\n${commands}`], { cwd: this.#directory });
    expect({ commands, code, stdout, stderr }).toEqual({ commands, code: 0, stdout, stderr });
  }
}

const FUNCTIONS = String.raw`
set -o pipefail
keytool() { command keytool -J-XX:TieredStopAtLevel=1 "$@" -storepass hunter2; }
# sign OUT KEY SUBJECT ISSUER EXTENSIONS [OPTION...]: ISSUER names a .pem and a .key file, and is empty for self-signed
sign() {
  local out=$1 key=$2 subject=$3 issuer=$4 extensions=$5; shift 5
  [ -z "$extensions" ] || { printf "$extensions\n" > extensions.cnf; set -- "$@" -extfile extensions.cnf; }
  if [ -n "$issuer" ]; then set -- "$@" -CA $issuer.pem -CAkey $issuer.key; else set -- "$@" -key $key; fi
  openssl req -new -key $key -subj "$subject" | openssl x509 -req -days 30 -out $out "$@"
}
AUTHORITY=basicConstraints=critical,CA:TRUE
# ca [SUBJECT [EXTENSIONS [OPTION...]]]: writes ca.pem, and the trust store
ca() { sign ca.pem ca.key "${"$"}{1:-/CN=root}" "" "${"$"}{2-$AUTHORITY}" "${"$"}{@:3}"; cp ca.pem trust.pem; }
# leaf [EXTENSIONS [OPTION...]]: writes own.crt, and the key store
leaf() { sign own.crt own.key /CN=localhost ca "$1" "${"$"}{@:2}"; cat own.key own.crt ca.pem > own.pem; }
# middle SUBJECT EXTENSIONS [OPTION...]: the same under an intermediate authority
middle() {
  sign mid.pem mid.key "$1" ca "${"$"}{@:2}"; sign own.crt own.key /CN=localhost mid ""
  cat own.key own.crt mid.pem ca.pem > own.pem
}
`;
