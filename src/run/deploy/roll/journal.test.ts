import { expect, test } from "vitest";
import { tellingLines } from "./journal.ts";

const entry = (message: string, priority = 6) => ({ source: "kafka", priority, message });

test("errors are shown once, without the lines around them and without secrets", () => {
  const attempt = (time: string) => [
    entry("INFO starting"),
    entry(`[2021-01-01 ${time}] ERROR Fatal error`),
    entry("java.net.BindException: in use"),
    entry("\tat kafka.Kafka.main"),
    entry("bad ssl.key.password=hunter2", 3),
  ];
  expect(tellingLines([...attempt("10:00:00,000"), ...attempt("10:00:02,000")])).toEqual([
    "kafka: ERROR Fatal error",
    "kafka: java.net.BindException: in use",
    "kafka: bad ssl.key.password=[hidden]",
  ]);
});

test("without an error, the last lines are shown", () => {
  expect(tellingLines([entry("exec: java: not found")])).toEqual(["kafka: exec: java: not found"]);
});
