// @tier release
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { clientOfService } from "../../src/host/kerberos/login-module.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { SEED_OFFSET } from "../support/harness/seed.ts";
import { hasKdc, Kdc, REALM } from "../support/kerberos/kdc.ts";
import { hasNamespaces, probe, reverseRecord, startSite } from "../support/kerberos/site.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const CANONICALIZES = { kafka: "address", zookeeper: "any", "zookeeper-as-given": "address", quorum: "short name" };

/** Each site has its own number in place of the #. */
const NAMES = "a# a#.site.test A#.Site.Test a#.dc a#.dc.site.test b# b#.site.test alias#.site.test".split(" ");
const IPV4 = ["127.1.#.1", "127.1.#.2", "127.1.#.3"];
const IPV6 = "fd00::#:1";
const name = fc.constantFrom(...NAMES);
const sites = fc.record({
  lines: fc.array(fc.tuple(fc.constantFrom(...IPV4, IPV6), fc.uniqueArray(name, { minLength: 1, maxLength: 3 })), {
    maxLength: 3,
  }),
  forward: fc.array(
    fc.tuple(fc.constantFrom(...NAMES.filter((one) => one.endsWith("test"))), fc.constantFrom(...IPV4)),
    { maxLength: 4 },
  ),
  reverse: fc.uniqueArray(fc.tuple(fc.constantFrom(...IPV4), fc.constantFrom(...NAMES, "retired#.site.test")), {
    selector: ([address]) => address,
  }),
});

/** As the system writes the addresses of these sites. */
const compressed = (text) => text.replace(":0:0:0:0:0:", "::");

describe.runIf(hasNamespaces)("the host in a server's principal", () => {
  test.runIf(classPath !== undefined).each([true, false])(
    "is Java's on generated hosts files and DNS records, with dns_canonicalize_hostname = %s",
    async (completes) => {
      const sampled = await fc.sample(sites, { numRuns: 60, seed: Number(completes) + SEED_OFFSET });
      const generated = sampled.map((site, index) =>
        JSON.parse(
          JSON.stringify({ ...site, hosts: [...NAMES, "a#.site.test.", ...IPV4, IPV6] }).replaceAll(
            "#",
            String(index + 1),
          ),
        ),
      );
      const launcher = await startSite(
        generated.flatMap(({ lines }) => lines.map((line) => line.flat().join(" "))),
        generated.flatMap(({ forward, reverse }) => [
          ...forward.map(([host, address]) => [host, "A", address]),
          ...reverse.map(([address, host]) => reverseRecord(address, host)),
        ]),
      );
      const directory = temporaryDirectory();
      onTestFinished(() => directory.remove());
      const config = join(directory.path, "krb5.conf");
      writeFileSync(config, `[libdefaults]\ndefault_realm = ${REALM}\ndns_canonicalize_hostname = ${completes}\n`);
      const questions = generated.flatMap(({ hosts }) =>
        hosts.flatMap((host) => [...Object.keys(CANONICALIZES), "bootstrap"].map((kind) => ({ kind, host }))),
      );
      // Java's cache would keep what it has learned about an address from one question to the next.
      const options = [`-Djava.security.krb5.conf=${config}`, "-Dsun.net.inetaddr.ttl=0"];
      const program = jvm(classPath, join(import.meta.dirname, "../support/kerberos/Principals.java"), options);
      const input = questions.map(({ kind, host }) => `${kind} ${host}`).join("\n");
      const { code, stdout, stderr } = await run("env", [...launcher, JAVA, ...program], {
        input,
        timeoutMs: 200_000,
      });
      expect({ code, stderr }).toMatchObject({ code: 0 });
      const answers = stdout.split("\n");
      const cases = questions.flatMap(({ kind, host }, index) => {
        const words = answers[index].split(" ").filter((word) => word !== "");
        if (kind === "bootstrap") return [{ kind, host, java: words.map(compressed).join(" ") }];
        return words.map((word) => {
          const [address, java] = word.split("=");
          return {
            kind: "host",
            completes,
            java,
            target: { host, address: compressed(address), canonicalizes: CANONICALIZES[kind] },
          };
        });
      });
      const results = await probe(cases, { launcher });
      const compared = cases.map((one, index) => ({
        ...one,
        ours: one.target ? results[index] : results[index].join(" "),
      }));
      expect(compared.filter(({ ours, java }) => ours !== java).slice(0, 5)).toEqual([]);
      const replaced = compared.filter(({ target, java }) => target && java !== target.host.toLowerCase());
      console.log(`${compared.length} names, of which Java replaces ${replaced.length}`);
      expect(replaced.length).toBeGreaterThan(200);
    },
  );

  test.runIf(hasKdc)(
    "follows the connection's address, and ignores a stale or an unconfirmed reverse record",
    async () => {
      const launcher = await startSite(
        ["127.0.0.11 zk1.site.test all.site.test", "127.0.0.12 zk2.site.test all.site.test"],
        [
          ["stale.site.test", "A", "127.0.0.13"],
          reverseRecord("127.0.0.13", "retired.site.test"),
          ["alias.site.test", "A", "127.0.0.14"],
          reverseRecord("127.0.0.14", "unconfirmed.site.test"),
        ],
      );
      const logins = [
        ["all", "127.0.0.11", "zk1"],
        ["all", "127.0.0.12", "zk2"],
        ["stale", "127.0.0.13", "stale"],
        // The KDC also knows the name in the reverse record.
        ["alias", "127.0.0.14", "alias"],
        // As through a tunnel.
        ["zk2", "127.0.0.1", "zk2"],
      ];
      const kdc = await Kdc.create();
      onTestFinished(() => kdc.remove());
      await kdc.add([
        "alice",
        ...["zk1", "zk2", "stale", "alias", "unconfirmed"].map((one) => `zookeeper/${one}.site.test`),
      ]);
      await kdc.start({ launcher });
      const requests = logins.map(([host, address, server]) => ({
        kind: "logIn",
        client: clientOfService(kdc.service("alice")),
        target: { service: "zookeeper", host: `${host}.site.test`, address, canonicalizes: "any" },
        service: kdc.service(`zookeeper/${server}.site.test`),
      }));
      expect(await probe(requests, { launcher })).toEqual(logins.map(() => `alice@${REALM}`));
    },
  );

  test.runIf(hasKdc)(
    "stays short with dns_canonicalize_hostname = false, and a cached ticket needs no KDC",
    async () => {
      const launcher = await startSite(["127.0.0.11 kafka1.site.test kafka1"], []);
      const kdc = await Kdc.create();
      onTestFinished(() => kdc.remove());
      await kdc.add(["alice", "kafka/kafka1", "kafka/kafka1.site.test"]);
      await kdc.start({ launcher });
      const path = kdc.path("alice.cache");
      await kdc.run("env", ...launcher, "kinit", "-c", path, "-kt", kdc.keytab("alice"), "alice");
      const request = {
        kind: "logIn",
        client: { ...clientOfService(kdc.service("alice")), source: { kind: "cache", path } },
        target: { service: "kafka", host: "kafka1", canonicalizes: "address" },
        service: kdc.service("kafka/kafka1"),
      };
      expect(await probe([request], { launcher })).toEqual([`alice@${REALM}`]);
      await kdc.stop();
      expect(await probe([request], { launcher })).toEqual([`alice@${REALM}`]);
    },
  );
});
