/** Runs the real kube-controller-manager against Gantry's API server. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { admin, type ControlPlane } from '../control-plane.ts';

/** Starts the program with additional flags, and returns a function that stops it. */
export async function startControllerManager(
  plane: ControlPlane,
  flags: string[],
): Promise<() => Promise<void>> {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-workloads-'));
  const kubeconfig = join(directory, 'kubeconfig');
  await plane.listen(kubeconfig, admin);
  const common = [
    `--kubeconfig=${kubeconfig}`,
    '--use-service-account-credentials=false',
    '--leader-elect=false',
    '--secure-port=0',
    '--kube-api-qps=1000',
    '--kube-api-burst=1000',
  ];
  const manager = spawn('kube-controller-manager', [...common, ...flags], {
    stdio: 'ignore',
    cwd: directory,
  });
  const exited = once(manager, 'exit');
  return async () => {
    manager.kill('SIGKILL');
    await exited;
    await rm(directory, { recursive: true, force: true });
  };
}
