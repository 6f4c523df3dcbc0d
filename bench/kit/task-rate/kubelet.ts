/** Runs a real kubelet with containerd, runc and a bridge network. Its only images are built from this machine's busybox. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { kubeconfigOf } from '../../../client/access/kubeconfig-file.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { isolatedAddress } from '../../../test/kit/isolated-network.ts';
import { missingPrograms } from '../missing-programs.ts';
import { inSandbox } from '../peer-sandbox.ts';

const cniDirectory = ['/usr/lib/cni', '/opt/cni/bin'].find((path) => existsSync(join(path, 'bridge')));
const sandboxImage = 'localhost/pause:1';
const image = 'docker.io/library/busybox:latest';

export const missingKubeletPrograms: string[] = [
  ...missingPrograms('kubelet', 'containerd', 'ctr', 'runc', 'umoci'),
  ...(cniDirectory ? [] : ['CNI plugins']),
];

/** The kubelet sets these for the whole machine, unless it reads these values. It gets ordinary files in their place. */
const expectedSysctls = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
};

export async function withKubelet<T>(config: ClusterConfig, work: () => Promise<T>): Promise<T> {
  const files = (directory: string): Record<string, string> => ({
    kubeconfig: JSON.stringify(kubeconfigOf('kubernetes', config)),
    'kubelet.config': JSON.stringify(kubeletConfig(directory)),
    'containerd.toml': containerdConfig(directory),
    'pods.conflist': JSON.stringify(networkConfig(directory)),
  });
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  try {
    const archive = join(scratch, 'busybox.tar');
    await buildBusyboxImage({ binary: '/bin/busybox', archive, name: image });
    return await inSandbox({ files, script: scriptOf(archive) }, work);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

function scriptOf(archive: string): string {
  const sysctls = Object.entries(expectedSysctls).map(
    ([name, value], at) => `echo ${value} >sysctl-${at}; mount --bind sysctl-${at} /proc/sys/${name}`,
  );
  return `${sysctls.join('\n')}
mkdir cni oci
mv pods.conflist cni
containerd --config containerd.toml --log-level warn &
tar -xf '${archive}' -C oci
umoci config --image oci:${image} --tag ${sandboxImage} --config.cmd sleep --config.cmd 86400
until [ -S containerd.sock ]; do sleep 0.1; done
tar -c -C oci . | ctr --address "$PWD/containerd.sock" --namespace k8s.io image import -
kubelet --config kubelet.config --kubeconfig kubeconfig --root-dir "$PWD/kubelet" --cert-dir "$PWD/pki" \\
  --hostname-override n1 --node-ip ${isolatedAddress} &`;
}

function kubeletConfig(directory: string): object {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${directory}/containerd.sock`,
    podLogsDir: join(directory, 'pod-logs'),
    volumePluginDir: join(directory, 'volume-plugins'),
    enableServer: false,
    healthzPort: 0,
    // Without a DNS address, every Pod causes a warning Event.
    clusterDNS: ['10.96.0.10'],
    resolvConf: '',
    cgroupsPerQOS: false,
    enforceNodeAllocatable: [],
    failSwapOn: false,
    oomScoreAdj: 0,
    makeIPTablesUtilChains: false,
    imageGCHighThresholdPercent: 100,
    evictionHard: { 'memory.available': '100Mi' },
    maxPods: 1000,
    kubeAPIQPS: 5000,
    kubeAPIBurst: 5000,
  };
}

function containerdConfig(directory: string): string {
  return `version = 2
root = "${directory}/containerd"
# These would create /opt/containerd, and load a kernel module.
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[grpc]
address = "${directory}/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${sandboxImage}"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "${cniDirectory}"
conf_dir = "${directory}/cni"
`;
}

function networkConfig(directory: string): object {
  const ipam = { type: 'host-local', subnet: '10.244.0.0/16', dataDir: join(directory, 'addresses') };
  return { cniVersion: '1.0.0', name: 'pods', plugins: [{ type: 'bridge', isGateway: true, ipam }] };
}
