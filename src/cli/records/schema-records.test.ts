import { expect, test } from "vitest";
import { avroRecord } from "../../../test/support/registry/schemas.ts";
import { serve } from "../../../test/support/registry/server.ts";
import { lineEncoder } from "./schema-records.ts";

test("produce refuses an id that the topic's consumers would look up in another context", async () => {
  const { url, register } = await serve();
  const subject = ":.x:clicks";
  await register(subject, avroRecord("Click"));
  const advice = /under :\.x:t-value too, or .* \/contexts\/\.x$/;
  await expect(lineEncoder({ url }, "t", { subject })).rejects.toThrow(advice);
  await register("payments", avroRecord("Payment"));
  await expect(lineEncoder({ url }, "t", { subject })).rejects.toThrow(advice);
  await expect(lineEncoder({ url: `${url}/contexts/.x` }, "t", { subject })).resolves.toBeTypeOf("function");
  await register(":.x:t-value", avroRecord("Click"));
  await expect(lineEncoder({ url }, "t", { subject })).resolves.toBeTypeOf("function");
  await expect(lineEncoder({ url }, "t", { keySubject: subject })).rejects.toThrow(":.x:t-key");
  await expect(lineEncoder({ url }, "t", { subject: "payments" })).rejects.toThrow(/under t-value too$/);
});
