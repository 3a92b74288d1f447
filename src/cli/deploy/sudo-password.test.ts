// @isolated
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { temporaryDirectory } from "../../../test/support/harness/processes.ts";
import { sudoLauncher } from "../../run/deploy/remote/sudo.ts";
import { sudoPasswordFrom } from "./sudo-password.ts";

const directory = temporaryDirectory();
afterAll(() => directory.remove());
afterEach(() => void vi.unstubAllEnvs());

async function fromFile(content: string | Buffer): Promise<string | undefined> {
  const path = join(directory.path, "password");
  writeFileSync(path, content);
  return (await sudoPasswordFrom(path))();
}

test.each([" pä ss ", " pä ss \nmore", "\uFEFF pä ss \r\n", Buffer.from("\uFEFF pä ss \r\n", "utf16le")])(
  "a file gives its first line, however it was saved: %#",
  async (content) => expect(await fromFile(content)).toBe(" pä ss "),
);

test("an unusable file is named, without its content", async () => {
  await expect(fromFile("\nsecret")).rejects.toThrow(/^the sudo password in \S+password is empty$/);
  await expect(fromFile("x".repeat(256))).rejects.toThrow(/password is longer than 255 bytes$/);
  await expect(sudoPasswordFrom(join(directory.path, "none"))).rejects.toThrow("--sudo-password-file can't be read");
});

test("the variable is taken out of the environment", async () => {
  vi.stubEnv("ODRADEK_SUDO_PASSWORD", "secret");
  expect(await (await sudoPasswordFrom(undefined))()).toBe("secret");
  expect(process.env).not.toHaveProperty("ODRADEK_SUDO_PASSWORD");
});

test("a password is fetched only if sudo asks, tried once, and never part of a command", async () => {
  const get = vi.fn<() => Promise<string>>(() => Promise.resolve("secret"));
  await sudoLauncher(() => Promise.resolve(undefined), get);
  expect(get).not.toHaveBeenCalled();
  const calls: string[][] = [];
  const sudo = (right: string) => (command: string, input: string) => {
    calls.push([command, input]);
    const complaint = input === "" ? "sudo: a password is required" : "sudo: 1 incorrect password attempt";
    return Promise.resolve(input === `${right}\n` ? undefined : complaint);
  };
  await expect(sudoLauncher(sudo("other"), get)).rejects.toThrow("sudo does not accept the password");
  expect(calls.map(([, input]) => input)).toEqual(["", "secret\n"]);
  expect((await sudoLauncher(sudo("secret"), get)).preamble).toMatch(/^secret\n/);
  expect(calls.map(([command]) => command).join()).not.toContain("secret");
});
