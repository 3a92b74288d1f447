import { discoverAll } from "../../../src/run/deploy/adopt/discover.ts";
import {
  installTimerScript,
  removeTimerScript,
  stopTimerScript,
} from "../../../src/run/deploy/backup-timer/scripts.ts";
import { surveyBackupHost } from "../../../src/run/deploy/backup-timer/survey.ts";
import { CONTROLLER, type ClusterSpec } from "../../../src/run/deploy/cluster-file/spec.ts";
import { planDeploy } from "../../../src/run/deploy/plan/plan.ts";
import { updatesOf, type Update } from "../../../src/run/deploy/plan/steps.ts";
import { LOCK_SCRIPT } from "../../../src/run/deploy/remote/fleet.ts";
import { journalSince, serverTime } from "../../../src/run/deploy/roll/journal.ts";
import * as roll from "../../../src/run/deploy/roll/scripts.ts";
import {
  registryScript,
  registryUnitScript,
  removeRegistryScript,
} from "../../../src/run/deploy/schema-registry/scripts.ts";
import { plaintextUse } from "../../../src/run/deploy/security/plaintext-clients.ts";
import { runCommand } from "../../../src/run/deploy/companions/run-command.ts";
import { installFollowerScript, removeFollowerScript } from "../../../src/run/deploy/standby-service/scripts.ts";
import { surveyStandby } from "../../../src/run/deploy/standby-service/survey.ts";
import { readAs } from "../../../src/run/deploy/survey/launch.ts";
import { awaitLastStep, surveyServer } from "../../../src/run/deploy/survey/server.ts";
import { brokerText } from "./by-hand.ts";
import { RELEASE, specOf, surveyOf, UNITS } from "./surveys.ts";

const SPEC = specOf("1=a 2=b 3=c");
const WITH_BACKUP = specOf("1=a 2=b 3=c", "backup: { host: 1, directory: /mnt/backups }");
const WITH_STANDBY = specOf("1=a 2=b 3=c", "standby: { host: 1, directory: /mnt/standby, from: a.yaml }");

/** An example of each script that deploy runs on a server. */
export async function renderedScripts(): Promise<string[]> {
  return [...new Set([...changingScripts(), LOCK_SCRIPT, ...(await readingScripts())].map(String))];
}

function changingScripts(): unknown[] {
  const [first] = updatesOf(planDeploy({ spec: SPEC, units: UNITS, release: RELEASE }, surveyOf(SPEC))) as [Update];
  const update = { ...first, stop: first.start, joins: true };
  const restart = { ...update, release: undefined, files: [], start: ["zookeeper" as const] };
  const format = { clusterId: "id", isNewQuorum: true, version: undefined };
  const kraft = { ...SPEC, kraft: { metadataVersion: undefined, format } };
  const files = (["unit", "secret"] as const).map((role) => ({ ...update.files[0]!.file, role }));
  const follower = { files: files.map((file) => ({ file })), starts: true };
  return [
    roll.stageScript(SPEC, RELEASE, "top"),
    roll.stageOwnReleaseScript("/opt/kafka/.registry", SPEC, RELEASE, "top"),
    roll.recordScript(SPEC, SPEC.nodes),
    roll.ownerScript(SPEC, "/opt/kafka/logs/meta.properties", { brokerId: 1, clusterId: "id" }),
    roll.updateScript(SPEC, update),
    roll.updateScript(SPEC, restart),
    roll.updateScript(kraft, { ...update, files: [], start: [CONTROLLER, "kafka"] }),
    roll.confirmScript(SPEC),
    roll.undoScript(SPEC, update),
    registryUnitScript(SPEC, "[Unit]"),
    registryScript(SPEC, "[Unit]", RELEASE.fingerprint, 1000),
    removeRegistryScript(SPEC),
    roll.haltScript(SPEC, "kafka"),
    roll.recoverScript(SPEC, ["--report"], { writesMember: true, isOffline: true }),
    roll.retireScript(SPEC, "kafka"),
    roll.dismissScript(SPEC, ["kafka", "kafka-2"], { staysMember: true }),
    roll.uninstallScript(SPEC, SPEC.paths.logDirs),
    installTimerScript(WITH_BACKUP, files, "abc"),
    stopTimerScript(WITH_BACKUP),
    removeTimerScript(WITH_BACKUP),
    installFollowerScript(WITH_STANDBY, follower as never),
    removeFollowerScript(WITH_STANDBY),
  ];
}

/** What a server with Apache's broker says, as far as that leads to further questions. */
const ANSWERS = Object.entries({
  shown:
    "LoadState=loaded\nUser=kafka\nExecStart={ argv[]=/tmp/kafka/bin/kafka-server-start.sh /tmp/server.properties ; ignore_errors=no }",
  file: brokerText(1, "log.dirs=/tmp/logs"),
  libs: "kafka_2.13-2.7.1.jar",
}).map(([key, text]) => `@${key} ${Buffer.from(text).toString("base64")}\n`);

async function readingScripts(): Promise<unknown[]> {
  const scripts: unknown[] = [];
  const ssh = {
    host: "a",
    run: (script: unknown) => {
      scripts.push(script);
      return Promise.resolve(`${ANSWERS.join("")}EnvironmentFiles=/etc/default/kafka (ignore_errors=yes)\n`);
    },
    start: (script: unknown) => {
      scripts.push(script);
      throw new Error("not started");
    },
  } as never;
  const clock = { wallMs: Date.now } as never;
  const siteOf = (spec: ClusterSpec) =>
    ({ spec, fleet: { login: () => Promise.resolve(ssh) }, host: { clock } }) as never;
  const securing = { stage: "listening", plaintextPort: 9092 };
  const survey = surveyOf(SPEC);
  await surveyServer(ssh, { ...SPEC, engine: "apache" }, { clock, peers: [{ host: "b", port: 9092 }] });
  await surveyServer(ssh, SPEC, { clock, peers: [], scope: "identity" });
  await discoverAll(siteOf(SPEC));
  await surveyBackupHost(siteOf(WITH_BACKUP), survey);
  await surveyStandby(siteOf(WITH_STANDBY), survey, () => Promise.resolve(undefined as never));
  await plaintextUse(siteOf({ ...SPEC, securing } as never), survey.servers);
  await readAs(ssh, "kafka", "/etc/jaas.conf");
  await awaitLastStep(ssh);
  await journalSince(ssh, ["kafka"], await serverTime(ssh));
  await runCommand(ssh, SPEC, ["standby"], { out: () => {}, err: () => {} }).catch(() => undefined);
  return scripts;
}
