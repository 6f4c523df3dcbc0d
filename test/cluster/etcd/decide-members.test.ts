import { expect, test } from 'vitest';
import { decideVotes, type KnownMember } from '../../../api/store/etcd-members.ts';
import { decideJoining } from '../../../cluster/etcd/decide-members.ts';

const member = (name: string, isLearner = false): KnownMember => ({
  id: name,
  name,
  peerUrl: `https://${name}:2380`,
  isLearner,
});
const wanted = { name: 'm3', peerUrl: 'https://m3:2380' };

test.each([
  [['m1'], ['m2'], []],
  [['m1', 'm2'], ['m3'], ['m3']],
  [['m1', 'm2', 'm3'], ['m4'], []],
  [['m1', 'm2', 'm3'], [], []],
  [['m1', 'm2'], [], []],
])('with the votes of %j, of the learners %j get one: %j', (voters, learners, expected) => {
  const all = [...voters.map((name) => member(name)), ...learners.map((name) => member(name, true))];
  expect(decideVotes(all).map(({ name }) => name)).toEqual(expected);
});

test('a learner that was never started gets no vote', () => {
  expect(decideVotes([member('m1'), member('m2'), { ...member('m3', true), name: '' }])).toEqual([]);
});

test('who joins takes the place of a dead machine of its name, and of itself without its data', () => {
  const moved = { ...member('m3'), peerUrl: 'https://elsewhere:2380' };
  expect(decideJoining([member('m1'), moved], wanted)).toEqual({ remove: [moved], promote: [], add: true });
  const renamed = { ...member('m3'), name: 'old' };
  expect(decideJoining([member('m1'), renamed], wanted).remove).toEqual([renamed]);
});

test('a learner gets its vote before the next one joins', () => {
  const learner = member('m2', true);
  expect(decideJoining([member('m1'), learner], wanted).promote).toEqual([learner]);
});

test('a join that was cut off goes on', () => {
  const awaited = { ...member('m3', true), name: '' };
  expect(decideJoining([member('m1'), awaited], wanted)).toEqual({ remove: [], promote: [], add: false });
});
