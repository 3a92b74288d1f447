import { LEVEL_NAMES, ROOT_LOGGER } from "../../../host/log-levels.ts";
import type { LevelName, Logger } from "../../../host/log.ts";
import { repeated } from "../../../lib/repeated.ts";
import { ConfigOperation, type RequestedConfigChange } from "../../config/alter.ts";
import { ConfigSource, type ConfigEntry } from "../../config/describe.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { badResource, type ResourceProblem } from "../handlers/config-resources.ts";

/** Broker loggers (KIP-412): the components that a log line can name. Source: RuntimeLoggerManager.java (4.3). */

export function describeLoggers({ levels }: Logger, keys: readonly string[] | null): ConfigEntry[] {
  if (levels === undefined) return [];
  return levels
    .names()
    .filter((name) => keys === null || keys.length === 0 || keys.includes(name))
    .map((name) => ({
      name,
      value: levels.of(name),
      readOnly: false,
      isDefault: false,
      configSource: ConfigSource.brokerLogger,
      isSensitive: false,
      synonyms: [],
      configType: 0,
      documentation: null,
    }));
}

/** Applies all changes or none. They last until the broker stops. */
export function changeLoggers(
  log: Logger,
  changes: readonly RequestedConfigChange[],
  validateOnly: boolean,
): ResourceProblem {
  const invalid = (errorMessage: string): ResourceProblem => ({ errorCode: ErrorCode.INVALID_CONFIG, errorMessage });
  const names = log.levels?.names() ?? [];
  const twice = repeated(changes.map(({ name }) => name));
  if (twice.size > 0) return badResource(`duplicate loggers: ${[...twice].join(", ")}`);
  const wanted = new Map<string, LevelName | undefined>();
  for (const { name, value, configOperation } of changes) {
    const level = LEVEL_NAMES.find((known) => known === value);
    if (configOperation !== ConfigOperation.set && configOperation !== ConfigOperation.delete)
      return badResource("a logger's level can only be set or deleted");
    if (!names.includes(name)) return invalid(`logger ${name} does not exist: expected one of ${names.join(", ")}`);
    if (configOperation === ConfigOperation.set && level === undefined)
      return invalid(`${name}=${value}: expected one of ${LEVEL_NAMES.join(", ")}`);
    if (configOperation === ConfigOperation.delete && name === ROOT_LOGGER)
      return badResource("the level of the root logger can't be deleted: set it instead");
    wanted.set(name, configOperation === ConfigOperation.set ? level : undefined);
  }
  if (!validateOnly && wanted.size > 0) {
    log.warn("Changing log levels", { levels: [...wanted].map(([name, level]) => `${name}=${level ?? ""}`) });
    for (const [name, level] of wanted) log.levels?.set(name, level);
  }
  return { errorCode: ErrorCode.NONE, errorMessage: null };
}
