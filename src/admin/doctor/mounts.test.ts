import { expect, test } from "vitest";
import { missingMount } from "./mounts.ts";

const TABLES = {
  fstab:
    "UUID=1 / ext4\n#/dev/a /old ext4\n/dev/b\t/data/\txfs nofail\n/dev/c /my\\040disk xfs\n/swap none swap\n/dev/e /up xfs",
  units: "[Mount]\nWhere=/srv/kafka\n",
  mounted: "/dev/root / ext4\n/dev/d /data/inner xfs\n/dev/e /up xfs\n",
};

test.each([
  ["/data", "/data"],
  ["/data/kafka", "/data"],
  ["/my disk/kafka", "/my disk"],
  ["/srv/kafka/logs", "/srv/kafka"],
  ["/database", undefined],
  ["/data/inner/kafka", undefined],
  ["/old/kafka", undefined],
  ["/up/kafka", undefined],
])("%s lacks the mount %s", (path, expected) => {
  expect(missingMount(path, TABLES)).toBe(expected);
  expect(missingMount(path, { ...TABLES, mounted: "" })).toBeUndefined();
});
