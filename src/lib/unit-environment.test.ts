import { expect, test } from "vitest";
import { unitEnvironment } from "./unit-environment.ts";

test.each(['"KAFKA_OPTS=-Da=1 -Db=2"', String.raw`KAFKA_OPTS=-Da=1\x20-Db=2`, "KAFKA_OPTS=-Da=1 -Db=2"])(
  "reads %s",
  async (shown) => {
    const found = await unitEnvironment(`Environment=A=1 ${shown} B=\n`, () => Promise.resolve(""));
    expect(found).toEqual({ A: "1", KAFKA_OPTS: "-Da=1 -Db=2", B: "" });
  },
);

test("files override the unit, and later files earlier ones", async () => {
  const files = {
    "/a b": "A=file\nB=first\n",
    "/c": `# A=comment\nexport A=ignored\n B = x \\\ny \r\nC="say \\"x\\"\nA=inside"\nD='\\$x'\nE=\n`,
  };
  const shown =
    "Environment=A=unit\nEnvironmentFiles=/a b (ignore_errors=no)\nEnvironmentFiles=/c (ignore_errors=yes)\n";
  expect(await unitEnvironment(shown, (path) => Promise.resolve(files[path]))).toEqual({
    A: "file",
    B: "x y",
    C: 'say "x"\nA=inside',
    D: "\\$x",
    E: "",
  });
});
