// @module-tag ci
/** Runs the controllers as separate processes, against the real API server over TLS. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Job, Lease, Namespace, ServiceAccount } from '../../api/kinds/resources.ts';
import { builtScript } from '../e2e/built-command.ts';
import { patience } from '../kit/eventually.ts';
import { ControlPlane } from './control-plane.ts';

const lease = { namespace: 'kube-system', name: 'gantry-controllers' };
const web = { namespace: 'default', name: 'web' };

let plane: ControlPlane;
let directory: string;
let children: ChildProcess[];

beforeEach(async () => {
  children = [];
  directory = await mkdtemp(join(tmpdir(), 'gantry-controllers-'));
  plane = await ControlPlane.start();
  await plane.listen(join(directory, 'kubeconfig'));
});

afterEach(async () => {
  for (const child of children) if (child.exitCode === null) child.kill('SIGKILL');
  await plane.stop();
  await rm(directory, { recursive: true, force: true });
});

function startProcess(...args: string[]): ChildProcess {
  const child = spawn(process.execPath, [builtScript('controllers/main'), ...args], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  children.push(child);
  return child;
}

function startCandidate(identity: string): ChildProcess {
  return startProcess('--kubeconfig', join(directory, 'kubeconfig'), '--identity', identity);
}

async function expectLeader(identity: string): Promise<void> {
  await vi.waitFor(async () => {
    expect((await plane.client.get(Lease, lease)).spec.holderIdentity).toBe(identity);
  }, patience);
}

test('one candidate is the leader, and the next takes over after it gets SIGTERM', async () => {
  const first = startCandidate('first');
  await expectLeader('first');
  startCandidate('second');
  const template = { spec: { containers: [{ name: 'main', command: ['sleep', '1d'] }] } };
  await plane.client.create(Job, {
    metadata: { ...web },
    spec: { type: 'Service', replicas: 1, template } as never,
  });
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(['web-0-0']), patience);

  first.kill('SIGTERM');
  expect(await once(first, 'exit')).toEqual([0, null]);
  await expectLeader('second');
  await plane.client.patch(Job, web, { type: 'merge', body: { spec: { replicas: 2 } } });
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(['web-0-0', 'web-1-0']), patience);
});

test('controllers that --controllers disables do not run', async () => {
  startProcess('--kubeconfig', join(directory, 'kubeconfig'), '--controllers', '*,-job,-node-lifecycle');
  const template = { spec: { containers: [{ name: 'main', command: ['sleep', '1d'] }] } };
  await plane.client.create(Job, {
    metadata: { ...web },
    spec: { type: 'Service', replicas: 1, template } as never,
  });
  // The default ServiceAccount of a new namespace proves that the other controllers are running.
  await plane.client.create(Namespace, { metadata: { name: 'new' } });
  const account = { namespace: 'new', name: 'default' };
  await vi.waitFor(() => plane.client.get(ServiceAccount, account), patience);
  expect(await plane.taskNames()).toEqual([]);
});

test('an unknown controller name is rejected', async () => {
  const child = startProcess('--kubeconfig', 'none', '--controllers', '*,-deployments');
  let said = '';
  child.stderr?.on('data', (text: Buffer) => {
    said += text;
  });
  expect(await once(child, 'close')).toEqual([1, null]);
  expect(said).toContain("unknown controller 'deployments'; valid values are job, ");
});

test('without --kubeconfig the process reports the missing flag and exits with 1', async () => {
  const child = startProcess();
  let said = '';
  child.stderr?.on('data', (text: Buffer) => {
    said += text;
  });
  expect(await once(child, 'close')).toEqual([1, null]);
  expect(said).toContain("'--kubeconfig <file>' not specified");
});
