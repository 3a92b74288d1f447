import { expect, test } from "vitest";
import { filesDisk } from "../../../test/support/simulated/files-disk.ts";
import { jaasTextWarnings } from "./jaas-text.ts";

const GBK = "\xc3\xdc\xc2\xeb";
const disk = filesDisk({
  "/etc/value": Buffer.from(`Server { M required user_a="${GBK}"; };`, "latin1"),
  "/etc/comment": Buffer.from(`// ${GBK}\nServer { M required user_a="b"; };`, "latin1"),
});

test.each([
  ["value", [expect.stringMatching(/^value: line 1, column 28: .*save the file as UTF-8/)]],
  ["comment", []],
  ["missing", []],
])("the warnings about the JAAS file %s", async (name, warnings) => {
  expect(await jaasTextWarnings(disk, undefined, name, (path) => `/etc/${path}`)).toEqual(warnings);
});
