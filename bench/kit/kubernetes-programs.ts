/**
 * Runs kube-apiserver, kube-scheduler and kube-controller-manager from the PATH next to Gantry, with the same
 * etcd, certificates and clients.
 */
import { createPublicKey } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { kubeconfigOf, writeKubeconfig } from '../../client/access/kubeconfig-file.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { freePorts } from '../../test/kit/free-port.ts';
import { type BenchCluster, ready } from './control-plane.ts';
import { missingPrograms } from './missing-programs.ts';
import { UsageError } from './usage-error.ts';

export const kubernetesApiServer = 'kube-apiserver';
export const kubernetesScheduler = 'kube-scheduler';
export const kubernetesControllers = 'kube-controller-manager';

export const missingKubernetesPrograms: string[] = missingPrograms(
  kubernetesApiServer,
  kubernetesScheduler,
  kubernetesControllers,
);

const kubeconfigName = 'kubernetes.kubeconfig';
/** Raises the client-side rate limits, which would otherwise set the pace. */
const rateLimitFlags = ['--kube-api-qps=5000', '--kube-api-burst=5000'];

/** Throws unless the programs that `startKubernetes` needs can run. */
export async function checkKubernetesPrograms(): Promise<void> {
  for (const program of [kubernetesApiServer, kubernetesScheduler]) {
    const { failed } = await execa(program, ['--version'], { reject: false });
    if (failed) throw new UsageError(`cannot run ${program}; install it and add it to the PATH`);
  }
}

/** Starts Kubernetes and returns a client and configuration for its API server once that is ready. */
export async function startKubernetes(
  cluster: BenchCluster,
): Promise<{ client: HttpClient; config: ClusterConfig }> {
  const server = await startKubernetesApiServer(cluster);
  await startKubernetesScheduler(cluster, server.config);
  return server;
}

/** `name` distinguishes the processes of several API servers. */
export async function startKubernetesApiServer(
  cluster: BenchCluster,
  name: string = kubernetesApiServer,
): Promise<{ client: HttpClient; config: ClusterConfig }> {
  const [apiPort = 0] = await freePorts(1);
  const pki = (file: string): string => join(cluster.pkiDirectory, file);
  const tokenKey = createPublicKey(await readFile(pki('sa.key')));
  await writeFile(pki('sa.pub'), tokenKey.export({ type: 'spki', format: 'pem' }));
  cluster.startProgram(name, kubernetesApiServer, [
    `--etcd-servers=${cluster.etcdUrls.join(',')}`,
    `--etcd-cafile=${pki('store/ca.crt')}`,
    `--etcd-certfile=${pki('store/member.crt')}`,
    `--etcd-keyfile=${pki('store/member.key')}`,
    `--secure-port=${apiPort}`,
    '--bind-address=127.0.0.1',
    `--client-ca-file=${pki('ca.crt')}`,
    `--tls-cert-file=${pki('apiserver.crt')}`,
    `--tls-private-key-file=${pki('apiserver.key')}`,
    // Without these, kube-apiserver requires a default route.
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    '--authorization-mode=RBAC',
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${pki('sa.pub')}`,
    `--service-account-signing-key-file=${pki('sa.key')}`,
    '--service-cluster-ip-range=10.96.0.0/16',
    // Both plugins depend on controllers that are not running: one to create ServiceAccounts and one to
    // remove taints.
    '--disable-admission-plugins=ServiceAccount,TaintNodesByCondition',
  ]);
  const config = { ...(await cluster.clusterConfig()), server: `https://127.0.0.1:${apiPort}` };
  const client = connect(config);
  await ready(client);
  return { client, config };
}

export async function startKubernetesScheduler(cluster: BenchCluster, config: ClusterConfig): Promise<void> {
  const [schedulerPort = 0] = await freePorts(1);
  const kubeconfig = join(cluster.pkiDirectory, kubeconfigName);
  await writeKubeconfig(kubeconfig, kubeconfigOf('kubernetes', config));
  cluster.startProgram(kubernetesScheduler, kubernetesScheduler, [
    `--kubeconfig=${kubeconfig}`,
    `--authentication-kubeconfig=${kubeconfig}`,
    `--authorization-kubeconfig=${kubeconfig}`,
    `--secure-port=${schedulerPort}`,
    '--bind-address=127.0.0.1',
    '--leader-elect=false',
    ...rateLimitFlags,
  ]);
}

/** Starts kube-controller-manager with its default controllers. Call it after the scheduler has started. */
export function startKubernetesControllers(cluster: BenchCluster): void {
  cluster.startProgram(kubernetesControllers, kubernetesControllers, [
    `--kubeconfig=${join(cluster.pkiDirectory, kubeconfigName)}`,
    '--secure-port=0',
    '--leader-elect=false',
    // The default directory is outside the benchmark's own, and the program creates it.
    '--flex-volume-plugin-dir=volume-plugins',
    // Simulated nodes send no heartbeats.
    '--node-monitor-grace-period=24h',
    ...rateLimitFlags,
  ]);
}
