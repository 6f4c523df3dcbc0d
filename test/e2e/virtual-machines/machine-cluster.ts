/** A local cluster whose namespace `default` requires virtual machines. Its class emulates the processor, even with KVM. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { emulatedVmHandler, vmHandler } from '../../../api/kinds/tasks/virtual-machine.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { LocalCluster } from '../local-cluster.ts';
import { sandboxSteps } from '../sandbox-steps.ts';

export const machinePrerequisites = needs(program('qemu-system-x86_64'));

/** Registers the hooks that start and remove the cluster. */
export function machineCluster(name: string) {
  const cluster = new LocalCluster(name);
  const steps = sandboxSteps(cluster);
  beforeAll(async () => {
    await cluster.up('--nodes', '1', '--agent-flag', `runtime-handlers=${emulatedVmHandler},${vmHandler}`);
    await steps.apply('RuntimeClass', 'vm', { handler: emulatedVmHandler }, 'node.k8s.io/v1');
    await cluster.succeed('label', 'namespace', 'default', 'gantry.dev/runtime-class=vm');
  });
  afterAll(async () => {
    await cluster.remove();
    await eventuallyPasses(() => expect(cluster.traces()).toEqual([]));
  });
  return {
    cluster,
    ...steps,
    /** Runs a script in `POD` or `POD/CONTAINER`. */
    inside(place: string, script: string): Promise<string> {
      const [pod = '', container] = place.split('/');
      return steps.output('exec', pod, ...(container ? ['-c', container] : []), '--', 'sh', '-c', script);
    },
    async qemuOf(task: string): Promise<number> {
      const { metadata } = await cluster.json<Task>('get', 'task', task);
      return Number(readFileSync(`${cluster.runDirectory}/n1/c/${metadata.uid}-holder/pidfile`, 'utf8'));
    },
    killAgent: (): void => void process.kill(cluster.parts.parts['node-n1']!.pid, 'SIGKILL'),
  };
}

export const memory = (limit: string) => ({ resources: { limits: { memory: limit } } });
