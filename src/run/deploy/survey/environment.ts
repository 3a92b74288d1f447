import { ignoreCodes } from "../../../lib/error.ts";
import { ENVIRONMENT_PROPERTIES, unitEnvironment } from "../../../lib/unit-environment.ts";
import { baseOf } from "../cluster-file/brokers.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import { FILE_BYTES_MAX } from "../layout.ts";
import { bash } from "../remote/script.ts";
import type { Ssh } from "../remote/ssh.ts";
import { userPaths } from "../remote/user-paths.ts";

/** The variables of a service on its server. The cluster file supplies those that its unit does not set. */
export async function serviceEnvironment(
  ssh: Ssh,
  spec: ClusterSpec,
  service: Service,
): Promise<Record<string, string>> {
  const shown = await ssh.run(bash`echo; systemctl show -p ${ENVIRONMENT_PROPERTIES} ${`${service}.service`}`);
  const readText = async (path: string): Promise<string> => {
    // A unit may name an environment file that does not exist.
    const bytes = await readServerFile(ssh, spec, path).catch(ignoreCodes("ERR_REMOTE"));
    return bytes?.toString() ?? "";
  };
  return { ...Object.fromEntries(spec.environment[baseOf(service)]), ...(await unitEnvironment(shown, readText)) };
}

async function readServerFile(ssh: Ssh, spec: ClusterSpec, path: string): Promise<Buffer> {
  const output = await ssh.run(bash`
    ${userPaths(spec)}
    echo
    read_file ${path} ${FILE_BYTES_MAX} | base64 -w0`);
  // A login may print lines of its own first.
  return Buffer.from(output.slice(output.lastIndexOf("\n") + 1), "base64");
}
