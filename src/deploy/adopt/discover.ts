import type { Clock } from "../../host/clock.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import type { AdoptedService, ClusterSpec } from "../cluster-file/spec.ts";
import { settingsFile } from "../layout.ts";
import { ask, textOf } from "../remote/ask.ts";
import { bash } from "../remote/script.ts";
import type { Ssh } from "../remote/ssh.ts";
import { installationIn, readAs, readLaunch, type Launch } from "../survey/launch.ts";
import { missingTools, surveyServer } from "../survey/server.ts";
import { refusal, type FoundServer, type FoundService } from "./describe.ts";
import { isWrittenByDeploy } from "./original.ts";

/** Finds the broker and the member on a server of which nothing is known, and changes nothing. Throws ERR_DEPLOY. */
export async function discover(ssh: Ssh, blank: ClusterSpec, clock: Clock): Promise<FoundServer> {
  const missing = await missingTools(ssh);
  if (missing.length > 0) throw refusal(`it lacks ${missing.join(", ")}. Install that first`);
  const [broker, member] = await Promise.all([findService(ssh, blank, "kafka"), findService(ssh, blank, "zookeeper")]);
  if (broker === undefined && member !== undefined) throw refusal(`it runs ZooKeeper and no broker. ${BY_HAND}`);
  if (broker === undefined)
    throw refusal("it has no kafka.service. Name only the servers of the existing cluster, and add new ones later");

  const install = installationOf(broker.launch);
  const facts = await surveyServer(ssh, { ...blank, paths: { ...blank.paths, install } }, { clock, peers: [] });
  if (facts.release === undefined)
    throw refusal(`${install} holds neither Apache's download of Kafka nor Odradek. ${BY_HAND}`);
  const dataDir = member?.properties.get("dataDir")?.value.trim();
  const myId = member && (await readAs(ssh, member.launch.user, `${dataDir}/myid`));
  const logDirs = facts.directories.filter(({ path }) => facts.setup.directories.kafka.includes(path));
  return {
    sshHost: ssh.host,
    install,
    release: facts.release,
    broker,
    member,
    storedBrokerId: logDirs.find(({ owner }) => owner !== undefined)?.owner?.brokerId,
    myId: myId instanceof Buffer ? Number.parseInt(myId.toString(), 10) : undefined,
  };
}

const BY_HAND = "Deploy can't manage that layout: migrate by hand, as docs/operate/migration.md says";

function installationOf({ command, settings }: Launch): string {
  const suffix = `/${settingsFile("kafka")}`;
  const besideSettings = settings?.path.endsWith(suffix) === true ? settings.path.slice(0, -suffix.length) : undefined;
  const install = installationIn(command) ?? besideSettings;
  if (install === undefined) throw refusal(`kafka.service does not run bin/kafka-server-start.sh. ${BY_HAND}`);
  return install;
}

async function findService(ssh: Ssh, blank: ClusterSpec, service: AdoptedService): Promise<FoundService | undefined> {
  const launch = await readLaunch(ssh, blank, service);
  if (launch === undefined) return requireNoStray(ssh, service);
  const { settings, command } = launch;
  const reload = 'and run "systemctl daemon-reload"';
  if (settings === undefined)
    throw refusal(
      `${service}.service names no settings file that can be read. Write the file's full path in its ExecStart, ${reload}`,
    );
  if (command.includes("--override"))
    throw refusal(
      `${service}.service has --override. Move those settings to ${settings.path}, remove them from the unit, ${reload}`,
    );
  if (isWrittenByDeploy(settings.bytes.toString()))
    throw refusal("odradek deploy already manages it. Use the cluster file that it was deployed with");
  return { launch, properties: decodeProperties(settings.bytes, settings.path) };
}

const MAIN_CLASSES = { kafka: "kafka.Kafka", zookeeper: "org.apache.zookeeper.server.quorum.QuorumPeerMain" };

/** Refuses a JVM that runs the service under another unit's name, or under none. */
async function requireNoStray(ssh: Ssh, service: AdoptedService): Promise<undefined> {
  const answers = await ask(
    ssh,
    bash`
      groups() {
        for process in /proc/[0-9]*; do
          if tr '\0' '\n' <"$process/cmdline" | grep -xFf <(echo ${MAIN_CLASSES[service]}); then cat "$process/cgroup"; return; fi
        done
        false
      }
      say groups groups`,
  );
  const groups = textOf(answers, "groups");
  if (groups === undefined) return undefined;
  const unit = /\/(?!(?:sshd?|crond?|rc-local)\.)([\w@.-]+\.service)$/m.exec(groups)?.[1];
  const wanted = `/etc/systemd/system/${service}.service`;
  if (unit === undefined)
    throw refusal(
      `${service} runs without a systemd unit. Write ${wanted}. Then, one server at a time, stop the process and start the unit`,
    );
  throw refusal(
    `${service} runs as ${unit}, and deploy manages only ${service}.service. Copy the unit to ${wanted}. Then, one server at a time, ` +
      `run "systemctl disable --now ${unit}" and "systemctl enable --now ${service}"`,
  );
}
