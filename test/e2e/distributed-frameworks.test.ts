// @module-tag release
/** Runs the examples of distributed jobs with the real torchrun and Open MPI on three nodes. */
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { LocalCluster } from './local-cluster.ts';

const pytorchTools = 'node_modules/.cache/test-tools/pytorch';
const pytorch = {
  isMet: existsSync(pytorchTools),
  reason: 'PyTorch is not installed; run "sh test/install-tools.sh release"',
};

function example(file: string) {
  const text = readFileSync(`docs/examples/distributed/${file}`, 'utf8');
  return parseAllDocuments(text.replaceAll('/opt/pytorch', realpathSync(pytorchTools))).map((document) =>
    document.toJS(),
  );
}

describe('distributed jobs', needs(pytorch, program('mpicc')), () => {
  const cluster = new LocalCluster('distributed');
  let checkpoints = '';

  async function apply(...items: unknown[]): Promise<void> {
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
    expect(await cluster.gantry(['apply', '-f', '-'], { input })).toMatchObject({ exitCode: 0, stderr: '' });
  }

  function applyExample(file: string, change: (job: Job) => void = () => {}): Promise<void> {
    const [job, source] = example(file);
    change(job);
    return apply(source, job);
  }

  /** Waits until the log of a task or a job matches, and returns the first group of the match as a number. */
  function logged(task: string, pattern: RegExp): Promise<number> {
    return eventually(`${task} logs ${pattern}`, async () => {
      const { stdout, stderr } = await cluster.gantry(['logs', task, '--since=1h']);
      const match = pattern.exec(stdout);
      if (!match) throw new Error(stdout + stderr);
      return Number(match[1]);
    });
  }

  async function kill(name: string): Promise<void> {
    const { status } = await cluster.json<Task>('get', 'task', name);
    process.kill(status.containerStatuses![0]!.pid!, 'SIGKILL');
  }

  async function completion(job: string): Promise<Job['status']> {
    await cluster.succeed('wait', '--for=condition=Complete', `job/${job}`, '--timeout=110s');
    return (await cluster.json<Job>('get', 'job', job)).status;
  }

  /** Drains the node of a task, and lets the node take tasks again. */
  async function drainNodeOf(name: string): Promise<void> {
    const { nodeName = '' } = (await cluster.json<Task>('get', 'task', name)).spec;
    await cluster.succeed('drain', nodeName);
    await cluster.succeed('uncordon', nodeName);
  }

  beforeAll(async () => {
    checkpoints = mkdtempSync(scratchPath('gantry-checkpoints-'));
    const allowed = `allow-host-path=${checkpoints}:rw`;
    await cluster.up('--nodes', '3', '--mount', realpathSync(pytorchTools), '--agent-flag', allowed);
    const [volume, claim] = example('checkpoints.yaml');
    volume.spec.hostPath.path = checkpoints;
    await apply(volume, claim);
  });

  afterAll(async () => {
    await cluster.remove();
    rmSync(checkpoints, { recursive: true, force: true });
  });

  it('mpirun continues from its checkpoint after a member is killed, and saves one when a node is drained', async () => {
    await applyExample('mpi.yaml');
    await logged('pi-0-0', /saved step (\d+)/);
    for (const rank of [0, 1, 2])
      await logged('pi-0-0', new RegExp(`rank ${rank} of 3 starts at step (0) on pi-${rank}`));
    await kill('pi-2-0');
    expect(await logged('pi-0-1', /rank 0 of 3 starts at step (\d+)/)).toBeGreaterThan(0);
    await drainNodeOf('pi-1-1');
    const resumed = await logged('pi-0-2', /rank 2 of 3 starts at step (\d+)/);
    expect(await logged('job/pi', /rank 0 stops at step (\d+)/)).toBe(resumed);
    expect(await completion('pi')).toMatchObject({ failed: 1, distributed: { restarts: 2 } });
    expect(await logged('pi-0-2', /pi is about (\S+)/)).toBeCloseTo(Math.PI, 2);
  }, 300_000);

  it('torchrun continues from its checkpoint after a member is killed, and saves one when a node is drained', async () => {
    await applyExample('torchrun.yaml');
    await logged('train-0-0', /saved step (\d+)/);
    await kill('train-1-0');
    expect(await logged('train-2-1', /rank 2 of 3 starts at step (\d+)/)).toBeGreaterThan(0);
    await drainNodeOf('train-2-1');
    const resumed = await logged('train-1-2', /rank 1 of 3 starts at step (\d+)/);
    expect(await logged('job/train', /rank 0 stops at step (\d+)/)).toBe(resumed);
    expect(await completion('train')).toMatchObject({ failed: 1, distributed: { restarts: 2 } });
    expect(await logged('train-0-2', /finished step (\d+)/)).toBe(600);
  }, 400_000);

  it('python finds the other members through env://, on their own networks', async () => {
    await applyExample('torchrun.yaml', ({ metadata, spec: { template } }) => {
      metadata.name = 'plain';
      template.spec.hostNetwork = false;
      const [main] = template.spec.containers;
      main!.command![0] = 'python';
      main!.env![1]!.value = '5';
    });
    expect(await logged('plain-2-0', /rank 2 finished step (\d+)/)).toBe(5);
    expect(await completion('plain')).toMatchObject({ failed: 0, succeeded: 3 });
  }, 300_000);
});
