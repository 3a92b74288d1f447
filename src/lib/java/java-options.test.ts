import { expect, test } from "vitest";
import { systemProperty } from "./java-options.ts";

test.each([
  [{ KAFKA_OPTS: "-Xmx1g -Da=1\n\t-Da=b=2" }, "b=2"],
  [{ KAFKA_OPTS: `-Da="it's"` }, `"it's"`],
  [{ KAFKA_OPTS: "-Da=1 -Da=" }, undefined],
  [{ JAVA_TOOL_OPTIONS: `-Da="two words"' and "more"'` }, 'two words and "more"'],
  [{ JDK_JAVA_OPTIONS: `"-Da=two words" "-Db=x -Da=no"` }, "two words"],
  [{ JAVA_TOOL_OPTIONS: "-Da=1", KAFKA_OPTS: "-Da=2" }, "2"],
  [{ KAFKA_OPTS: "-Da=1", EXTRA_ARGS: "-name kafkaServer -loggc -Da=2" }, "2"],
  [{ KAFKA_OPTS: "-Da=1", _JAVA_OPTIONS: "-Da=2" }, "2"],
])("%j sets a to %s", (environment, value) => {
  expect(systemProperty(environment, "a")?.value).toBe(value);
});
