import { expect, test } from "vitest";
import { mountOf, parseMounts } from "./mounts.ts";

test.each([
  [String.raw`/my\040conf`, "/my conf"],
  [String.raw`/a\0111\0122`, "/a\t1\n2"],
  [String.raw`/a\134040`, String.raw`/a\040`],
  ["/配置\u3000a\rb", "/配置\u3000a\rb"],
])("finds the mount that the kernel lists as %j", (field, point) => {
  const mounts = parseMounts(`1 0 0:1 / / ro - overlay overlay rw\n2 1 8:1 /a\\040b ${field} rw - ext4 /dev/sda rw\n`);
  expect(mountOf(`${point}/zoo.cfg`, mounts)).toEqual({ point, isReadOnly: false });
  expect(mountOf(`${point}2/zoo.cfg`, mounts)).toEqual({ point: "/", isReadOnly: true });
});
