/** Which replica of the registry may be removed, and what the health check says. */
import { expect, it } from 'vitest';
import {
  missingCopies,
  redundancyProblem,
  type Survey,
  surplusReplica,
} from '../../../../api/server/images/decide-replicas.ts';
import type { Replica } from '../../../../api/server/images/registry-replicas.ts';

interface Description {
  /** One letter for each version. Unset if the replica does not respond. */
  has?: string;
  state?: Replica['state'];
  volume?: 'unbound' | 'shared';
  isRunning?: boolean;
}

/** The StoredImages list the versions x and y. The replicas are named a, b, c, and each is on the node of its name. */
function surveyOf(...described: Description[]): Survey {
  const contents = new Map<string, Set<string>>();
  const replicas = described.map(
    ({ has, state = 'member', volume, isRunning = has !== undefined }, index) => {
      const name = 'abcd'[index]!;
      if (has !== undefined) contents.set(name, new Set(has));
      const isBound = volume !== 'unbound';
      const claim = {
        spec: isBound ? { volumeName: name } : {},
        status: { phase: isBound ? 'Bound' : 'Pending' },
      };
      return {
        name,
        claim,
        state,
        node: volume ? undefined : name,
        task: isRunning ? {} : undefined,
      } as Replica;
    },
  );
  const versions = ['x', 'y'].map((path) => ({ path, title: `team/${path}:1` }));
  return { versions, replicas, contents, hasSpareNode: true, hasSeveralNodes: true };
}

const [full, absent, lost] = [{ has: 'xy' }, { state: 'absent' }, { state: 'leaving' }] as const;

it.each<[string, Description[], string | undefined]>([
  ['two replicas stay', [full, full], undefined],
  ['of three complete replicas, the last goes', [full, full, full], 'c'],
  ['an unfinished replacement goes when the first replica returns', [{ has: 'x' }, full, full], 'a'],
  ['an absent replica stays until its replacement is complete', [absent, full, { has: 'x' }], undefined],
  ['an absent replica goes when two others are complete', [absent, full, full], 'a'],
  [
    'an absent replica stays while it may have the only copy',
    [absent, { has: 'x' }, { has: 'x' }],
    undefined,
  ],
  ['a lost replica goes if the only other one is complete', [lost, full], 'a'],
  ['a lost replica stays while it may have the only copy', [lost, { has: 'x' }], undefined],
  [
    'a replica whose claim is being deleted stays until its images are copied',
    [{ ...lost, has: 'xy' }, { has: 'x' }],
    undefined,
  ],
  ['no replica goes while a running one does not respond', [{ isRunning: true }, full, full], undefined],
  ['an unscheduled replica waits for its node', [full, { volume: 'unbound' }], undefined],
  ['an unscheduled replica goes when two others exist', [full, full, { volume: 'unbound' }], 'c'],
])('%s', (_, replicas, removed) => {
  expect(surplusReplica(surveyOf(...replicas))?.name).toBe(removed);
});

it('members get the versions that any replica has', () => {
  const copies = missingCopies(surveyOf({ ...lost, has: 'x' }, { has: '' }, { has: 'y' }));
  expect(copies.map(({ version, replica }) => `${version.path} to ${replica}`)).toEqual([
    'x to b',
    'x to c',
    'y to b',
  ]);
});

it.each<[Description[], RegExp | undefined]>([
  [[full, full, absent], undefined],
  [[{ ...full, volume: 'shared' }], undefined],
  [[full, { has: 'x' }], /^1 stored image would be lost with node a: a second copy is being made/],
  [[full, absent], /^2 stored images would be lost with node a: .*gantry why job\/b/],
  [[full], /no other node can hold a copy/],
  [[{ has: 'x' }, absent], /^no running registry has 1 stored image \(team\/y:1\)/],
])('the health of %j is %s', (replicas, problem) => {
  expect(redundancyProblem(surveyOf(...replicas))).toEqual(problem && expect.stringMatching(problem));
});

it('a cluster of one node has no warning', () => {
  expect(redundancyProblem({ ...surveyOf(full), hasSeveralNodes: false })).toBeUndefined();
});
