import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { MONITORING, shippedRules } from "../support/monitoring/prometheus.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { startControlPlane } from "./control-plane.ts";
import { hasTools, helm, render, SECURE, site } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the chart: ${noNetwork}`);

describe.runIf(hasTools() && noNetwork === undefined)("the chart", () => {
  test("passes helm lint, and carries the shipped rules and dashboard", async () => {
    expect(await helm(["lint", "--strict"], {})).toMatchObject({ code: 0 });
    const objects = await render({ monitoring: { enabled: true, podMonitor: true, rules: true, dashboard: true } });
    const of = (kind: string) => objects.find((each) => each.kind === kind);
    expect(of("PrometheusRule").spec.groups.flatMap(({ rules }) => rules)).toEqual(shippedRules());
    expect(of("ConfigMap").data["odradek.json"]).toBe(readFileSync(join(MONITORING, "grafana-dashboard.json"), "utf8"));
    expect(of("PodMonitor").spec.selector).toEqual(of("StatefulSet").spec.selector);
  });

  test("takes a number as a tag, and replicates by the number of pods", async () => {
    const objects = await render({ image: { repository: "odradek", tag: 20_260_101 }, members: 1, replicas: 5 });
    const [container] = objects.find(({ kind }) => kind === "StatefulSet").spec.template.spec.containers;
    expect(container.image).toBe("odradek:20260101");
    expect(container.env).toContainEqual({ name: "ODRADEK_BROKERS", value: "3" });
  });

  test("leaves the default ids to OpenShift, and keeps stated ones", async () => {
    const contextOf = async (values: object, ...flags: string[]) =>
      (await render(values, ...flags)).find(({ kind }) => kind === "StatefulSet").spec.template.spec.securityContext;
    const openShift = "--api-versions=security.openshift.io/v1";
    const { runAsUser, fsGroup, ...rest } = await contextOf({});
    expect([runAsUser, fsGroup]).toEqual([1000, 1000]);
    expect(await contextOf({}, openShift)).toEqual(rest);
    const stated = { runAsUser: 1_000_660_000 };
    expect(await contextOf({ podSecurityContext: stated }, openShift)).toEqual({ ...rest, ...stated });
  });

  test.for([undefined, 1800, 43_200])("with stopWaitSeconds=%s, lets a pod wait unless it hangs", async (chosen) => {
    const objects = await render({ stopWaitSeconds: chosen });
    const { spec } = objects.find(({ kind }) => kind === "StatefulSet").spec.template;
    const seconds = chosen ?? 300;
    expect(spec.containers[0].env).toContainEqual({ name: "ODRADEK_STOP_WAIT_SECONDS", value: `${seconds}` });
    expect(spec.terminationGracePeriodSeconds).toBe(seconds + 120);
    expect(spec.containers[0].livenessProbe.terminationGracePeriodSeconds).toBe(120);
  });

  test("has no hook under helm template, whose users would run it before the first start", async () => {
    expect((await render({}, "--is-upgrade")).map(({ kind }) => kind)).not.toContain("Pod");
  });

  test("adds backups without changing the brokers, and with pods that no Service or budget selects", async () => {
    const [without, all] = [await render({}), await render({ backup: { enabled: true, restorePod: true } })];
    expect(await render({ backup: null })).toEqual(without);
    expect(all).toEqual(expect.arrayContaining(without));
    expect(all).toHaveLength(without.length + 3);
    const of = (kind: string) => all.find((each) => each.kind === kind);
    expect(of("CronJob").spec).toMatchObject({ concurrencyPolicy: "Forbid", suspend: true });
    for (const { metadata } of [of("Pod"), of("CronJob").spec.jobTemplate.spec.template])
      for (const { spec } of without)
        expect(metadata.labels).not.toMatchObject(
          spec.podSelector?.matchLabels ?? spec.selector.matchLabels ?? spec.selector,
        );
  });

  test.each([
    [null, 21_600],
    [2_000_000, 2_000_000],
  ])("gives a backup job with the deadline %s one of %i seconds", async (deadlineSeconds, expected) => {
    const objects = await render({ backup: { enabled: true, deadlineSeconds } });
    const { spec } = objects.find(({ kind }) => kind === "CronJob").spec.jobTemplate;
    expect(spec.activeDeadlineSeconds).toBe(expected);
    expect(spec.template.spec.containers[0].env).toContainEqual({ name: "WHOLE_TRANSACTIONS", value: "true" });
  });

  test.each([
    [{ drained: [3] }, "drained lists broker 3, which would run"],
    [{ backup: { enabled: true, remote: "vault:kafka" } }, "needs backup.rcloneSecret"],
    [{ backup: { enabled: true, schedule: null } }, "--reset-then-reuse-values"],
    [{ backup: { remote: ":s3,secret_access_key=abc:kafka" } }, "remote"],
    [{ backup: { keep: "30" } }, "keep"],
    [{ backup: { restorePod: true } }, "needs backup.enabled"],
    [{ replica: 3 }, "replica"],
    [{ members: 2 }, "members"],
    [{ replicas: 1 }, "replicas must be at least members"],
    [{ image: { repository: "" } }, "set image.repository"],
    [{ security: { passwordSecret: "passwords" } }, "set both"],
    [{ external: { type: "LoadBalancer", hosts: ["a"] } }, "a host for each"],
    [{ config: { listeners: "x" } }, "the chart sets listeners itself"],
  ])("refuses %j", (values, message) => expect(render(values)).rejects.toThrow(message));

  test("is installed and upgraded by a real API server, whose restricted policy admits its pods", async () => {
    const released = join(await earlierRelease("8aa2d2d"), "charts/odradek");
    const { install, kubectl } = await startControlPlane(await site(1));
    expect(await install("plain", {}, released)).toMatchObject({ code: 0 });
    const full = { ...SECURE, antiAffinity: "preferred", monitoring: { enabled: true, dashboard: true } };
    for (const [release, values] of [
      ["plain", {}],
      ["plain", { replicas: 4, external: { type: "NodePort", allowOpen: true } }],
      ["full", { ...full, external: { type: "LoadBalancer", hosts: ["a.test", "b.test", "c.test"] } }],
    ] as const) {
      expect(await install(release, values)).toMatchObject({
        code: 0,
        stderr: expect.not.stringMatching(/unknown field/),
      });
      const { spec } = JSON.parse((await kubectl(`get statefulset ${release} -o json`)).stdout).spec.template;
      spec.volumes.push({ name: "data", persistentVolumeClaim: { claimName: "data" } });
      const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: release }, spec };
      expect(await kubectl("create --dry-run=server -f -", pod)).toMatchObject({ code: 0 });
    }
    for (const values of [{ replicas: 5, members: 5 }, SECURE])
      expect((await install("plain", values)).stderr).toContain("was installed with members=3 secure=false");
    expect(await install("plain", { replicas: 5 })).toMatchObject({ code: 0 });
    expect((await install("plain", { drained: [5] })).stderr).toContain("odradek rebalance --drain 4,5 --execute");
    expect(await install("plain", { drained: [4, 5] })).toMatchObject({ code: 0 });
  }, 900_000); // The first run builds the earlier release.
});
