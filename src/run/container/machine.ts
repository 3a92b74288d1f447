import type { Environment } from "../../lib/java/java-options.ts";

/** What the translation may know of the container that it runs in. */
export interface Machine {
  readonly environment: Environment;
  readonly hostName: string;
  /** What other containers can connect to: a name that their DNS knows, or else `address`. */
  readonly name: string;
  /** The container's IP address. */
  readonly address: string;
  /** Whether the host can connect to `address`, as under a Linux engine that runs as root. */
  readonly isRoutedFromHost: boolean;
  /** Whether its ports are those of the host, as with `--network host`. */
  readonly hasHostNetwork: boolean;
  /** Undefined without a limit. */
  readonly memoryBytes: number | undefined;
  readonly mountPoints: ReadonlySet<string>;
  exists(path: string): boolean;
  /** Throws if the file cannot be read. */
  read(path: string): Buffer;
  /** The output of a shell command. Throws if it fails. */
  run(command: string): string;
}
