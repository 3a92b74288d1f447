import { expect, test } from "vitest";
import { mountOf, parseMounts } from "./mounts.ts";

test.each([
  [String.raw`/my\040conf`, "/my conf"],
  [String.raw`/a\0111\0122`, "/a\t1\n2"],
  [String.raw`/a\134040`, String.raw`/a\040`],
  ["/配置\u3000a\rb", "/配置\u3000a\rb"],
])("finds the mount that the kernel lists as %j", (field, point) => {
  const mounts = parseMounts(`1 0 0:1 / / ro - overlay overlay rw\n2 1 8:1 /a\\040b ${field} rw - ext4 /dev/sda rw\n`);
  expect(mountOf(`${point}/zoo.cfg`, mounts)).toMatchObject({ point, isReadOnly: false });
  expect(mountOf(`${point}2/zoo.cfg`, mounts)).toMatchObject({ point: "/", isReadOnly: true });
});

const RANDOM = "0123456789abcdef".repeat(4);

test.each([
  [`/var/lib/docker/volumes/${RANDOM}/_data`, "ext4", true],
  [`/home/a/.local/share/containers/storage/volumes/${RANDOM}/_data`, "xfs", true],
  [`/var/lib/containerd/io.containerd.grpc.v1.cri/containers/${RANDOM}/volumes/${RANDOM}`, "ext4", true],
  ["/var/lib/kubelet/pods/1/volumes/kubernetes.io~empty-dir/data", "ext4", true],
  ["/", "tmpfs", true],
  ["/var/lib/docker/volumes/shop_kafka/_data", "ext4", false],
  ["/mnt/disk/kafka", "ext4", false],
  ["/", "ext4", false],
])("whether a mount of %s (%s) goes with its container", (source, type, expected) => {
  const mounts = parseMounts(`1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 ${source} /data rw - ${type} /dev/sda1 rw`);
  expect(mountOf("/data/kafka", mounts).isTemporary).toBe(expected);
  expect(mountOf("/tmp/kafka-logs", mounts).isTemporary).toBe(true);
});
