/** Runs Nomad from the PATH as a server with one node, without contact to any other service. Needs root. */

import { eventually } from '../../test/kit/eventually.ts';
import { freePorts } from '../../test/kit/free-port.ts';
import { program } from '../../test/kit/prerequisites.ts';
import { inSandbox } from './peer-sandbox.ts';

export interface Nomad {
  /** The one process that is both server and client. */
  pid: number;
  /** Sends a GET to a path below /v1, or a POST if there is a body. Throws unless it succeeds. */
  request(path: string, body?: object): Promise<Response>;
}

export const hasNomad: boolean = program('nomad').isMet;

/** Runs `work` when the node is ready. The server keeps its state on disk, unlike that of `nomad agent -dev`. */
export async function withNomad<T>(work: (nomad: Nomad) => Promise<T>): Promise<T> {
  const ports = await freePorts(3);
  const request: Nomad['request'] = async (path, body) => {
    const options = body && { method: 'POST', body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${ports[0]}/v1${path}`, options);
    if (!response.ok) throw new Error(`Nomad's ${path}: ${response.status} ${await response.text()}`);
    return response;
  };
  const files = (directory: string): Record<string, string> => ({ 'nomad.hcl': configOf(directory, ports) });
  return inSandbox({ files, script: 'nomad agent -config nomad.hcl &' }, async ({ pidOf }) => {
    await eventually("Nomad's node is ready", async () => {
      const nodes = (await (await request('/nodes')).json()) as { Status: string }[];
      return nodes[0]?.Status === 'ready';
    });
    return work({ pid: pidOf('nomad'), request });
  });
}

function configOf(directory: string, [http, rpc, serf]: readonly number[]): string {
  return `data_dir = "${directory}/data"
bind_addr = "127.0.0.1"
log_level = "WARN"
disable_update_check = true
ports { http = ${http}, rpc = ${rpc}, serf = ${serf} }
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
limits { http_max_conns_per_client = 0, rpc_max_conns_per_client = 0 }
consul {
  address = "unix://${directory}/no-consul"
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
# Nomad ends an event stream whose reader is further behind than this buffer, which has 100 events by default.
server { enabled = true, bootstrap_expect = 1, event_buffer_size = 100000 }
client {
  enabled = true
  network_interface = "lo"
  # With the defaults, new allocations wait for the removal of finished ones.
  gc_max_allocs = 100000
  gc_disk_usage_threshold = 100
  # By default, the exec driver copies /usr and more for each task.
  chroot_env { "/bin/busybox" = "/bin/busybox" }
  options {
    # The others would contact Consul, Vault, Docker and the metadata addresses of clouds.
    "fingerprint.allowlist" = "arch,cgroup,cpu,host,memory,network,nomad,signal,storage"
    "fingerprint.denylist" = "consul,vault,env_aws,env_azure,env_digitalocean,env_gce"
    "driver.allowlist" = "exec,raw_exec"
  }
}
plugin "raw_exec" {
  config { enabled = true }
}
`;
}
