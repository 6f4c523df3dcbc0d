/**
 * Checks that the Status column of `kubectl get pods` matches what kube-apiserver prints for the same pod
 * status.
 */
import { expect, test } from 'vitest';
import { podColumns } from '../../../../api/kinds/pods/pod-columns.ts';
import type { Pod } from '../../../../api/kinds/pods/pod-schema.ts';

const ended = (name: string, reason: string, exitCode: number) => ({
  name,
  ready: false,
  restartCount: 0,
  state: { terminated: { reason, exitCode } },
});

function statusColumnFor(isInitialized: boolean, [reason, exitCode]: [string, number]): unknown {
  const pod = {
    metadata: { name: 'sidecar' },
    spec: {
      nodeName: 'n1',
      initContainers: [{ name: 'proxy', restartPolicy: 'Always' }],
      containers: [{ name: 'main' }],
    },
    status: {
      phase: exitCode === 0 ? 'Succeeded' : 'Failed',
      conditions: [{ type: 'Initialized', status: isInitialized ? 'True' : 'False' }],
      initContainerStatuses: [ended('proxy', 'Error', 137)],
      containerStatuses: [ended('main', reason, exitCode)],
    },
  };
  return podColumns.find(({ name }) => name === 'Status')?.cell(pod as unknown as Pod, 0);
}

test('a killed sidecar affects the Status column only if the pod was never initialized', () => {
  expect(statusColumnFor(true, ['Completed', 0])).toBe('Completed');
  expect(statusColumnFor(true, ['OOMKilled', 137])).toBe('OOMKilled');
  expect(statusColumnFor(false, ['Completed', 0])).toBe('Init:Error');
});
