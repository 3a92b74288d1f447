import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createSync } from "tar";
import { onTestFinished } from "vitest";
import { NATIVE_PINS, NODE_PINS } from "../../src/run/packaging/downloads/pins.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";

export interface Behaviour {
  /** A package's .tgz file, or undefined for 404. */
  readonly file?: (name: string, version: string) => Buffer | undefined;
  readonly send?: (response: ServerResponse, file: Buffer) => unknown;
  readonly token?: string;
}

const PINS = [...Object.values(NODE_PINS), ...Object.values(NATIVE_PINS).flat()];

export function packageFile(name: string, version: string, content: Buffer): Buffer {
  const directory = temporaryDirectory();
  try {
    writeFileSync(join(directory.path, "package.json"), JSON.stringify({ name, version }));
    writeFileSync(join(directory.path, "content"), content);
    const file = join(directory.path, "packed.tgz");
    const options = { cwd: directory.path, file, prefix: "package", gzip: true, noMtime: true, portable: true };
    createSync(options, ["package.json", "content"]);
    return readFileSync(file);
  } finally {
    directory.remove();
  }
}

/** An npm registry on loopback, for one test. Each package has one version: the pinned one, or else 1.0.0. */
export class MockRegistry {
  url = "";
  readonly requests: string[] = [];

  static async start({ file, send = (response, bytes) => response.end(bytes), token }: Behaviour) {
    const registry = new MockRegistry();
    const server = createServer(({ url = "", headers }, response) => {
      registry.requests.push(url);
      const [name = "", fileName] = decodeURIComponent(url.slice(1)).split("/-/");
      const version = PINS.find((pin) => pin.name === name)?.version ?? "1.0.0";
      const bytes = file?.(name, version);
      if (token !== undefined && headers.authorization !== `Bearer ${token}`) response.writeHead(401).end();
      else if (bytes === undefined) response.writeHead(404).end();
      else if (fileName !== undefined) send(response, bytes);
      else {
        const dist = {
          tarball: `${registry.url}${name}/-/${name.replace(/.*\//, "")}-${version}.tgz`,
          integrity: `sha512-${createHash("sha512").update(bytes).digest("base64")}`,
        };
        response.setHeader("content-type", "application/json");
        response.end(JSON.stringify({ name, versions: { [version]: { name, version, dist } } }));
      }
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    registry.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    return registry;
  }

  /** Writes an .npmrc in `home` that names this registry, and returns the variables that make npm read it. */
  environment(home: string): Record<string, string> {
    const file = join(home, ".npmrc");
    writeFileSync(file, `registry=${this.url}\n`);
    return { npm_config_userconfig: file, npm_config_noproxy: "127.0.0.1" };
  }
}
