import { expect, test } from "vitest";
import { inLibrarySyntax } from "./config-syntax.ts";

const convert = (text, isMain = true) => inLibrarySyntax({ path: "krb5.conf", text, isMain }, () => undefined);

test.each([
  [" default_realm = 'A.B'", " default_realm = A.B"],
  [" kdc = a:88 b", " kdc = a:88\n kdc = b"],
  ["kdc = a:88,[::1]:88, c # ours", "kdc = a:88\nkdc = [::1]:88\nkdc = c"],
  ["kdc = d:88;", "kdc = d:88"],
  ['kdc = "fd00::1 e:0 [::1]:"', "kdc = [fd00::1]\nkdc = e\nkdc = [::1]"],
  ["ticket_lifetime = 24H", "ticket_lifetime = 24h"],
  ["default realm = A", "default?realm = A"],
  ["allow_weak_crypto = true # for DES", ""],
  ["A =\n\n{ kdc = a\n}", "A = {\n\n kdc = a\n}"],
])("converts %j", (java, library) => {
  expect(convert(`  [libdefaults]\r\n${java}\r\n`)).toBe(`[libdefaults]\r\n${library}\r\n`);
});

test("leaves what the library reads", () => {
  const usual = `Some words
includedir /etc/krb5.conf.d/
[libdefaults]*
 dns_canonicalize_hostname = fallback
 qualify_shortname = ""
 default_ccache_name = "FILE:/tmp/a\\tb"
 permitted_enctypes = aes256-cts-hmac-sha384-192 -des3
[realms]
 A = {
  kdc = [::1]:88
  kdc = https://a/KdcProxy
  auth_to_local = RULE:[1:$1](.*)s/'//
  auth_to_local_names = {
   a = b
  }*
 }
include /etc/more.conf
`;
  expect(convert(usual)).toBe(usual);
});

test("a NUL hides the rest of its line, and a lone CR ends a line only in a file without LF", () => {
  expect(convert("[realms]\n\0hidden\n# a\rb\n\0\0")).toBe("[realms]\n\n# a\rb\n");
  expect(convert("# a\r[realms]\r")).toBe("# a\n[realms]\n");
});

test("an included file begins at its first section that is not indented", () => {
  const ignored = " include /missing\n [domain_realm]\n.site.test = OTHER\n words\n";
  expect(convert(`${ignored}[realms]\n [capaths]\n`, false)).toBe(`${ignored}[realms]\n[capaths]\n`);
});

test("a section in capitals stays without effect", () => {
  const text = "[LibDefaults]\ndefault_realm = OLD\n";
  expect(convert(text)).toBe(text);
});

test.each([
  ["[realms] # ours", "line 1: expected a section's name"],
  ["[realms]\nA = {\n[libdefaults]", "line 3: expected a }"],
  ["[realms]\n}\nlibdefaults = {", "line 2: this } closes nothing"],
  ["[realms]\r\n\r\nA {", "line 3: expected NAME = VALUE"],
  [`[realms]\na = ${"b".repeat(2048)}`, "line 2: the line is longer"],
])("names the line of what the library would refuse (%#)", (text, message) => {
  expect(() => convert(text)).toThrow(`krb5.conf, ${message}`);
});
