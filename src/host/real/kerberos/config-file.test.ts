// @isolated
import { expect, test } from "vitest";
import { inLibrarySyntax } from "./config-file.ts";

test("converts what only Java reads, and leaves the rest", () => {
  expect(inLibrarySyntax("  [libdefaults]\r\n default_realm = 'A.B'\r\n kdc = a:88 b\r\n")).toBe(
    "[libdefaults]\r\n default_realm = A.B\r\n kdc = a:88\n kdc = b\r\n",
  );
  expect(inLibrarySyntax("kdc = a:88,[::1]:88, c # ours\nkdc = d:88;\n")).toBe(
    "kdc = a:88\nkdc = [::1]:88\nkdc = c\nkdc = d:88\n",
  );
  const usual =
    "[realms]\n A = {\n  kdc = [::1]:88\n  kdc = https://a/KdcProxy\n  auth_to_local = RULE:[1:$1](.*)s/'//\n }\n";
  expect(inLibrarySyntax(usual)).toBe(usual);
});
