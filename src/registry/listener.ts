import { ServedPort } from "../host/real/sockets/served-port.ts";
import { formatAddress } from "../lib/network/address.ts";
import { errorCode, OperationalError, plainMessage, relayed, toError } from "../lib/error.ts";
import type { FromRegistry, RegistrySettings, ToRegistry } from "./messages.ts";

export interface ListenerOptions {
  /** An IP address or a name. */
  readonly host: string;
  /** The host in the URL, if it differs. */
  readonly advertise?: string | undefined;
  /** The first free one is taken. 0 lets the system choose. */
  readonly ports: readonly number[];
  readonly settings: RegistrySettings;
  readonly warn: (line: string) => void;
}

/** Holds the registry's port. The registry runs in a process of its own, which the next request restarts if it ends. */
export interface RegistryListener {
  readonly url: string;
  /** Resolves when the registry has loaded its schemas. */
  start(): Promise<void>;
  /** Runs `work` while there is no process, and keeps connections waiting. */
  whileStopped(work: () => Promise<void>): Promise<void>;
  close(): Promise<void>;
}

/** Opens the port, without starting the process. */
export async function listenForRegistry(options: ListenerOptions): Promise<RegistryListener> {
  const { host, advertise = host, ports, settings, warn } = options;
  let ready: Promise<void> | undefined;
  /** Whether a caller learns of a failure, so that no warning is needed. */
  let isAwaited = false;
  let isClosed = false;
  const port = await ServedPort.open({
    name: "registry",
    address: host === "localhost" ? "127.0.0.1" : host,
    ports,
    entry: new URL("./registry-process.js", import.meta.url),
    warn: (line) => void (isAwaited || warn(line)),
    onSpawn: (child, send) => {
      ready = new Promise((resolve, reject) => {
        child.once("message", (said: FromRegistry) =>
          said.kind === "ready" ? resolve() : reject(cannotStart(relayed(said.code), said.message)),
        );
        child.once("error", reject);
        child.once("disconnect", () => reject(cannotStart("ERR_REGISTRY", "its process ended")));
      });
      ready.catch((error: unknown) => isAwaited || warn(toError(error).message));
      send({ kind: "start", settings } satisfies ToRegistry);
    },
  }).catch((error: unknown) => {
    const reason = `${plainMessage(toError(error))}: choose another port or address`;
    throw cannotStart(errorCode(error) ?? "ERR_REGISTRY", reason);
  });
  return {
    url: `${settings.identity === undefined ? "http" : "https"}://${formatAddress({ host: advertise, port: port.port })}`,
    start: async () => {
      if (isClosed) throw new OperationalError("ERR_CLOSED", "the registry is closed");
      isAwaited = true;
      port.start();
      await ready;
      isAwaited = false;
    },
    whileStopped: (work) => port.whileStopped(work),
    close: () => {
      isAwaited = isClosed = true;
      return port.close();
    },
  };
}

function cannotStart(code: OperationalError["code"], reason: string): OperationalError {
  return new OperationalError(code, `the registry cannot start: ${reason}`);
}
