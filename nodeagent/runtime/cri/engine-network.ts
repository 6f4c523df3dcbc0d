/**
 * Connects the containers of a CRI engine to their task's network namespace. The agent has already set up
 * that namespace (`nodeagent/network`), in the same way for all runtime drivers.
 *
 * For every pod sandbox, the engine creates an empty network namespace and calls a CNI plugin to configure
 * it. This module generates that plugin. The plugin mounts the task's namespace over the empty one. The
 * module writes these files:
 *
 *   <run>/containerd/cni/gantry.conflist, plugins/gantry, plugins/loopback
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { networkDirectory } from '../../network/task-networks.ts';

/** Writes the CNI configuration and plugins, and returns their directories for containerd's config.toml. */
export async function writeEngineNetwork(
  home: string,
  runDirectory: string,
): Promise<{ conf_dir: string; bin_dir: string }> {
  const configurations = join(home, 'cni');
  const plugins = join(configurations, 'plugins');
  await mkdir(plugins, { recursive: true, mode: 0o711 });
  // Also install Gantry's generated CNI script under the name `loopback`, to replace the standard loopback
  // plugin. The standard plugin brings down the loopback interface when a pod sandbox is removed. That
  // interface belongs to the task, which may outlive the sandbox.
  for (const name of ['gantry', 'loopback'])
    await writeFile(join(plugins, name), plugin(networkDirectory(runDirectory)), { mode: 0o755 });
  const network = { cniVersion: '1.0.0', name: 'gantry', plugins: [{ type: 'gantry' }] };
  await writeFile(join(configurations, 'gantry.conflist'), JSON.stringify(network));
  return { conf_dir: configurations, bin_dir: plugins };
}

/**
 * Returns the source of a minimal CNI plugin that makes a pod sandbox use its task's network. The agent has
 * already configured a network namespace for the task. The script only bind-mounts that namespace over the
 * sandbox's empty one (`CNI_NETNS`), and reports its IP address. It finds the namespace by the pod UID in
 * `CNI_ARGS`, which is the task's UID.
 */
const plugin = (directory: string): string => `#!/bin/sh
set -e
uid=\${CNI_ARGS##*K8S_POD_UID=}
task='${directory}'/\${uid%%;*}
case "\${0##*/} $CNI_COMMAND" in
'gantry ADD')
  mount --bind "$task" "$CNI_NETNS"
  address=$(nsenter --net="$task" ip -4 -brief address show scope global | awk 'NR == 1 { print $3 }')
  echo '{ "cniVersion": "1.0.0", "interfaces": [{ "name": "eth0", "sandbox": "'"$CNI_NETNS"'" }],'
  echo '  "ips": [{ "interface": 0, "address": "'"$address"'" }] }'
  ;;
'gantry DEL') if [ -n "$CNI_NETNS" ]; then umount "$CNI_NETNS"; fi ;;
'loopback ADD') echo '{ "cniVersion": "0.3.1" }' ;;
esac
`;
