import { expect, it } from 'vitest';
import type { AnyKind } from '../../../../api/kinds/define-kind.ts';
import { type KindNames, kindsWith, names } from '../../../../api/kinds/names.ts';
import { builtinKinds } from '../../../../api/kinds/registry.ts';
import { pluginsFor } from '../../../../api/server/admission/admission.ts';
import { type AdmissionVerb, admissionPlugins } from '../../../../api/server/admission/plugins.ts';

function definitionOf({ group, plural }: KindNames): AnyKind {
  return builtinKinds.find((kind) => kind.group === group && kind.plural === plural)!;
}

function selected(kind: KindNames, verb: AdmissionVerb, subresource?: string): string[] {
  return pluginsFor(definitionOf(kind), verb, subresource)
    .get('main')!
    .map(({ run }) => run.name);
}

it('the node restriction runs first for every kind, verb and subresource', () => {
  for (const kind of builtinKinds)
    for (const subresource of [undefined, 'status', 'scale', 'eviction']) {
      expect(selected(kind, 'create', subresource)[0]).toBe('admitWriteByNode');
      expect(selected(kind, 'update', subresource)[0]).toBe('admitWriteByNode');
      expect(selected(kind, 'delete', subresource)[0]).toBe('admitDeletionByNode');
    }
});

it('a Pod gets every plugin of a Task, and its own defaults before the check of a new task', () => {
  const ofPod = selected(names.Pod, 'create');
  expect(ofPod.filter((name) => name !== 'admitPod' && name !== 'admitIntegerRanges')).toEqual(
    selected(names.Task, 'create'),
  );
  expect(ofPod[ofPod.indexOf('admitNewTask') - 1]).toBe('admitPod');
});

it('every kind with a template is checked for its queue, priority, security level and pinned Secrets', () => {
  const guards = ['admitQueue', 'admitPriority', 'admitSecurity', 'admitPinnedRevisions'];
  for (const kind of kindsWith(({ template }) => template))
    for (const verb of ['create', 'update'] as const)
      expect(selected(kind, verb), kind.kind).toEqual(expect.arrayContaining(guards));
  expect(selected(names.ConfigMap, 'create')).not.toContain('admitSecurity');
});

it('an ephemeral container is checked for its queue, security level, runtime and image', () => {
  expect(selected(names.Task, 'update', 'ephemeralcontainers')).toEqual(
    expect.arrayContaining(['admitQueue', 'admitSecurity', 'admitDebugContainers', 'admitStoredImages']),
  );
});

it('a status update counts against quotas only for a VolumeSnapshot', () => {
  const counted = builtinKinds.filter((kind) =>
    selected(kind, 'update', 'status').includes('admitQuotaGrowth'),
  );
  expect(counted.map(({ kind }) => kind)).toEqual(['VolumeSnapshot']);
});

it('no asynchronous plugin is in a stage that does not wait for it', () => {
  const waiting = admissionPlugins.filter(({ run }) => run.constructor.name === 'AsyncFunction');
  expect(waiting.filter(({ stage }) => stage !== 'prepare' && stage !== 'verify')).toEqual([]);
});

it('a deletion runs no plugin of creates and updates', () => {
  expect(selected(names.ConfigMap, 'delete')).toEqual([
    'admitDeletionByNode',
    'admitNamespaceCleanup',
    'guardCredentialRecord',
  ]);
});

it('the plugins of a kind, verb and subresource are selected once', () => {
  const job = definitionOf(names.Job);
  expect(pluginsFor(job, 'update', 'scale')).toBe(pluginsFor(job, 'update', 'scale'));
});
