import process from "node:process";
import type { SecuritySettings } from "../../../console/messages.ts";
import { toolHost } from "../../../host/real/tool-host.ts";
import { hasIdentity } from "../../../zookeeper/client/security.ts";
import { readProperties } from "../../connection/client-properties.ts";
import { ensembleSecurityOf, securityOf, type SecurityOptions } from "../../connection/client-security.ts";

export interface ConsoleSecurity {
  readonly settings: SecuritySettings;
  /** Whether the cluster will know the console by a name, which its users then act under. */
  readonly holdsCredentials: boolean;
}

/** Loads the stores once here, so that one that can't be used stops the command, and not the first request. */
export async function consoleSecurityOf(
  options: SecurityOptions,
  err: (line: string) => void,
): Promise<ConsoleSecurity> {
  const { commandConfig = "", nodeProperties = [] } = options;
  const host = toolHost();
  const { tls, sasl } = await securityOf(options, { host, err });
  const ensemble = await ensembleSecurityOf(options, host);
  const file = { option: "--command-config", path: commandConfig };
  const properties =
    commandConfig === ""
      ? [...nodeProperties]
      : [...(await readProperties({ disk: host.disk, file }))].map(([key, { value }]) => [key, value] as const);
  return {
    settings: { properties, environment: process.env },
    holdsCredentials: sasl !== undefined || tls?.credentials.identity !== undefined || hasIdentity(ensemble),
  };
}
