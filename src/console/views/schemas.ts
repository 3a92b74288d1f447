import { sendHttp } from "../../host/real/http/http-request.ts";
import { boundedThread } from "../../host/real/threads.ts";
import { RegistryClient } from "../../schemas/client.ts";
import { RecordDecoder } from "../../schemas/record-decoder.ts";
import { SchemaWorker } from "../../schemas/worker.ts";
import type { ConsoleContext } from "../server/context.ts";
import { HttpError } from "../server/errors.ts";

export function registryClient({ registry }: ConsoleContext): RegistryClient {
  if (registry !== undefined) return new RegistryClient(registry, sendHttp);
  throw new HttpError(404, "ERR_SCHEMA_REGISTRY", "this console has no schema registry: start it with --registry");
}

/** For `context.shared`. */
export function schemaWorker(context: ConsoleContext): SchemaWorker {
  const worker = new SchemaWorker(boundedThread);
  context.closed.addEventListener("abort", () => worker.close());
  return worker;
}

/** For `context.shared`. Undefined without a registry. */
export function recordDecoder(context: ConsoleContext): RecordDecoder | undefined {
  if (context.registry === undefined) return undefined;
  return new RecordDecoder(registryClient(context), context.shared(schemaWorker), context.host.clock);
}
