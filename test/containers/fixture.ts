import { afterAll, afterEach, beforeAll } from "vitest";
import { BUILD_MS_MAX, imageArchive } from "./build.ts";
import { Engine } from "./engine.ts";

/** An engine that has this checkout's image, for the tests of a `describe`. Each test finds it without containers. */
export function engineWithImage(): Engine {
  const engine = new Engine();
  beforeAll(async () => {
    const archive = await imageArchive();
    await engine.open();
    await engine.succeed(["docker", "load", "--input", archive], { timeoutMs: BUILD_MS_MAX });
  }, BUILD_MS_MAX);
  afterEach(async ({ task }) => {
    if (task.result?.state === "fail")
      for (const name of await engine.containers()) console.error(`== ${name}\n${await engine.describe(name)}`);
    await engine.clear();
  });
  afterAll(() => engine.close());
  return engine;
}
