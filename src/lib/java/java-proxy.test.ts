import { expect, test } from "vitest";
import { javaProxyFor } from "./java-proxy.ts";

const proxyFor = (url, options) => javaProxyFor({ KAFKA_OPTS: options }, new URL(url))?.url.host;

test.each([
  ["http://idp", "-Dhttp.proxyHost=p -Dhttp.proxyPort=3128", "p:3128"],
  ["https://idp", "-Dhttp.proxyHost=p", undefined],
  ["http://idp", "-Dhttps.proxyHost=p", undefined],
  ["https://idp", "-Dhttps.proxyHost=p -Dhttp.proxyPort=1", "p:443"],
  ["https://idp", "-DproxyHost=::1 -DproxyPort=8", "[::1]:8"],
  ["http://idp", "-Dhttp.proxyHost=", undefined],
  ["http://127.0.0.2", "-Dhttp.proxyHost=p", undefined],
  ["http://[::1]", "-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=other", undefined],
  ["http://localhost", "-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=", "p"],
  ["https://a.Corp", "-Dhttps.proxyHost=p -Dhttp.nonProxyHosts=x|*.CORP", undefined],
  ["http://10.1.2.3", "-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=10.*", undefined],
  ["http://a.corp", "-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=corp|.corp", "p"],
  ["http://idp", "-Dhttp.proxyHost=p -Dhttp.nonProxyHosts=*", undefined],
])("%s with %s goes through %s", (url, options, proxy) => {
  expect(proxyFor(url, options)).toBe(proxy);
});

test.each(["http://p", "p:3128", "user:secret@p", "p -Dhttp.proxyPort=x", "p -Dhttp.proxyPort=70000"])(
  "the proxy %s is refused",
  (value) => {
    expect(() => proxyFor("http://idp", `-Dhttp.proxyHost=${value}`)).toThrow(
      /^-Dhttp.proxyHost in KAFKA_OPTS must be a host name/,
    );
  },
);
