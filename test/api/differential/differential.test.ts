// @module-tag ci
/** Sends generated objects to Gantry and to the real kube-apiserver, and compares the responses. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { needs, program } from '../../kit/prerequisites.ts';
import { testAuthority } from '../../kit/test-authority.ts';
import { compareServers, describeDifferences } from './comparison.ts';
import { reconciled } from './kind-comparison.ts';
import { mergeRuleDifferences } from './merge-rules.ts';
import { compareMutatingPolicies } from './mutating-policies.suite.ts';
import { podResourceOutcomes } from './pod-resources.ts';
import { type Servers, startGantry, startKubernetes } from './servers.ts';
import { type Difference, isTolerated } from './tolerated.ts';

const { GANTRY_KINDS, GANTRY_FIELDS, GANTRY_OBJECTS, GANTRY_PROPERTY_SEED = 1 } = process.env;
const pattern = (text: string | undefined) => (text ? new RegExp(text) : undefined);

/** Whether the difference can depend on the second in which a request arrives, or on a controller. */
function dependsOnTiming({ at, kind, step }: Difference): boolean {
  return (
    at === 'events' ||
    at.endsWith('.time') ||
    (reconciled.has(kind.split(' ')[1]!) && !step.startsWith('create'))
  );
}

describe('Gantry responds as kube-apiserver does', needs(program('kube-apiserver'), program('etcd')), () => {
  let servers: Servers;
  beforeAll(async () => {
    const keys = await testAuthority();
    const [kubernetes, gantry] = await Promise.all([startKubernetes(keys), startGantry(keys)]);
    servers = { kubernetes, gantry };
  });
  afterAll(() => Promise.all(Object.values(servers ?? {}).map((server) => server.stop())));

  it('with the same rules for merging lists and objects', async () => {
    expect(await mergeRuleDifferences(servers)).toEqual([]);
  });

  it('to Pods with Pod-level resources', async () => {
    const expected = await podResourceOutcomes(servers.kubernetes);
    expect(expected['shared: limits only']).toMatchObject({ status: 201, qosClass: 'Guaranteed' });
    expect(await podResourceOutcomes(servers.gantry)).toEqual(expected);
  });

  compareMutatingPolicies(() => servers);

  it('to generated objects of every kind', { timeout: 3_600_000 }, async () => {
    const { differences, counts } = await compareServers(servers, {
      seed: Number(GANTRY_PROPERTY_SEED),
      objects: Number(GANTRY_OBJECTS ?? 250),
      kinds: pattern(GANTRY_KINDS),
      fields: pattern(GANTRY_FIELDS),
    });
    // A run with a chosen number of objects excuses nothing, and needs a machine that is otherwise idle.
    const found = differences.filter(
      (each) => !isTolerated(each) && (GANTRY_OBJECTS || !dependsOnTiming(each)),
    );
    expect(describeDifferences(found).join('\n')).toBe('');
    expect(counts.valid).toBeGreaterThan(counts.objects / 4);
  });
});
