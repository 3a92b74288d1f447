import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KERBEROS_MODULE } from "../../../src/host/kerberos/login-module.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../harness/processes.ts";
import { reportSkipped } from "../harness/skipped.ts";

export const REALM = "ODRADEK.TEST";
/** Its users can get tickets for REALM's services. */
export const FOREIGN_REALM = "FOREIGN.TEST";
const REALMS = [REALM, FOREIGN_REALM];
/** Makes the tickets of a principal with +requires_preauth as large as Active Directory's largest. */
const PADDING = Array.from(
  { length: 48 },
  (_, index) => `\nspake_preauth_indicator = ${index}${"x".repeat(1000)}`,
).join("");

export const hasKdc = ["/usr/sbin/krb5kdc", "/usr/sbin/kadmin.local", "/usr/bin/kinit"].every(existsSync);
if (!hasKdc) reportSkipped("what needs a KDC (apt-get install krb5-kdc krb5-admin-server krb5-user)");

/** MIT's KDC, by default Debian's, on a loopback port. It uses neither the DNS nor this machine's Kerberos files. */
export class Kdc {
  readonly #directory = temporaryDirectory();
  readonly config = this.path("krb5.conf");
  readonly environment = {
    KRB5_CONFIG: this.config,
    KRB5_KDC_PROFILE: this.path("kdc.conf"),
    KRB5CCNAME: this.path("default.cache"),
  };
  /** MIT's programs use their own build of the library, whichever is being tested. */
  readonly toolEnvironment = { ...this.environment, LD_LIBRARY_PATH: "" };
  readonly port: number;
  readonly #programs: string;
  #processes: ServerProcess[] = [];

  private constructor(programs: string, port: number) {
    this.#programs = programs;
    this.port = port;
  }

  /** Creates the realms, and points this process and its children at them. */
  static async create(programs = "/usr/sbin", kdcDefaults = ""): Promise<Kdc> {
    const kdc = new Kdc(programs, await freePort());
    const address = `127.0.0.1:${kdc.port}`;
    const realms = (lines: (realm: string) => string): string =>
      `[realms]\n${REALMS.map((realm) => `${realm} = {\n${lines(realm)}\n}\n`).join("")}`;
    const noDns = ["dns_lookup_kdc", "dns_lookup_realm", "dns_uri_lookup", "dns_canonicalize_hostname", "rdns"];
    const defaults = [
      `default_realm = ${REALM}`,
      'qualify_shortname = ""',
      "spake_preauth_groups = edwards25519",
      ...noDns.map((key) => `${key} = false`),
    ];
    kdc.write("krb5.conf", `[libdefaults]\n${defaults.join("\n")}\n${realms(() => `kdc = ${address}`)}`);
    const database = (realm: string): string =>
      `database_name = ${kdc.path(realm)}\nkey_stash_file = ${kdc.path(realm)}.stash\nmax_renewable_life = 1h${PADDING}`;
    kdc.write(
      "kdc.conf",
      `[kdcdefaults]\n${kdcDefaults}\nkdc_listen = ${address}\nkdc_tcp_listen = ${address}\n[logging]\nkdc = STDERR\n${realms(database)}`,
    );
    Object.assign(process.env, kdc.environment);
    for (const realm of REALMS) {
      await kdc.run(join(programs, "kdb5_util"), "-r", realm, "-P", "master", "create", "-s");
      await kdc.admin(`addprinc -pw trust krbtgt/${REALM}@${FOREIGN_REALM}`, realm);
    }
    return kdc;
  }

  /** In how many different seconds the principal has logged in or renewed its ticket. */
  loginsOf(principal: string): number {
    const lines = this.#processes.flatMap(({ output }) => output.split("\n"));
    const issued = lines.filter((line) => line.includes("ISSUE") && line.includes(` ${principal}@${REALM} for krbtgt`));
    return new Set(issued.flatMap((line) => /\d\d:\d\d:\d\d/.exec(line)?.[0] ?? [])).size;
  }

  /** What counts towards the lockout of accounts. */
  get failedLogins(): number {
    return this.#processes.flatMap(({ output }) => output.match(/verify failure: Preauthentication failed/g) ?? [])
      .length;
  }

  path(name: string): string {
    return join(this.#directory.path, name);
  }

  write(name: string, text: string): string {
    writeFileSync(this.path(name), text);
    return this.path(name);
  }

  keytab(principal: string): string {
    return this.path(`${principal.replace(/\W/g, "-")}.keytab`);
  }

  service(principal: string): { readonly principal: string; readonly keytab: string } {
    return { principal, keytab: this.keytab(principal) };
  }

  /** A JAAS entry. */
  module(principal: string, keytab = this.keytab(principal)): string {
    const name = principal.includes("@") ? principal : `${principal}@${REALM}`;
    return `${KERBEROS_MODULE} required useKeyTab=true storeKey=true keyTab="${keytab}" principal="${name}";`;
  }

  /** Creates principals, each with its keytab. */
  async add(principals: readonly string[], ticketSeconds = 3600): Promise<void> {
    for (const principal of principals) {
      await this.admin(`addprinc -randkey -maxlife ${ticketSeconds}s ${principal}`, principal.split("@")[1]);
      await this.rotate(principal);
    }
  }

  /** Adds a new key to the keytab. */
  rotate(principal: string, keytab = this.keytab(principal)): Promise<void> {
    return this.admin(`ktadd -k ${keytab} ${principal}`, principal.split("@")[1]);
  }

  admin(command: string, realm = REALM): Promise<void> {
    return this.run(join(this.#programs, "kadmin.local"), "-r", realm, ...command.split(" "));
  }

  async run(program: string, ...args: string[]): Promise<void> {
    const { code, stderr } = await run(program, args, { env: this.toolEnvironment });
    if (code !== 0) throw new Error(`${program} failed: ${stderr}`);
  }

  /** With a `launcher` that enters a network namespace, the same realms are served on that one's loopback. */
  async start({ clockOffsetSeconds = 0, launcher = [] as readonly string[] } = {}): Promise<void> {
    const options = ["-n", "-T", String(clockOffsetSeconds), ...REALMS.flatMap((realm) => ["-r", realm])];
    const started = new ServerProcess("env", [...launcher, join(this.#programs, "krb5kdc"), ...options], {
      env: this.toolEnvironment,
    });
    this.#processes.push(started);
    await eventually("the KDC serves", () => {
      if (!started.running) throw new Error(started.output);
      return started.output.includes("commencing operation");
    });
  }

  signal(name: "SIGSTOP" | "SIGCONT"): void {
    for (const { child } of this.#processes) child.kill(name);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((one) => one.stop("SIGKILL")));
    this.#processes = [];
  }

  async remove(): Promise<void> {
    await this.stop();
    this.#directory.remove();
  }
}
