import { expect, test } from 'vitest';
import { type KnownMember, learnersToPromote } from '../../../api/store/etcd-members.ts';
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
])('with voters %j and learners %j, promotes %j', (voters, learners, expected) => {
  const all = [...voters.map((name) => member(name)), ...learners.map((name) => member(name, true))];
  expect(learnersToPromote(all).map(({ name }) => name)).toEqual(expected);
});

test('a learner that was never started is not promoted', () => {
  expect(learnersToPromote([member('m1'), member('m2'), { ...member('m3', true), name: '' }])).toEqual([]);
});

test('a joining member replaces an existing member with the same name or peer URL', () => {
  const moved = { ...member('m3'), peerUrl: 'https://elsewhere:2380' };
  expect(decideJoining([member('m1'), moved], wanted)).toEqual({ remove: [moved], promote: [], add: true });
  const renamed = { ...member('m3'), name: 'old' };
  expect(decideJoining([member('m1'), renamed], wanted).remove).toEqual([renamed]);
});

test('a learner is promoted before the next member joins', () => {
  const learner = member('m2', true);
  expect(decideJoining([member('m1'), learner], wanted).promote).toEqual([learner]);
});

test('an interrupted join resumes without adding the member again', () => {
  const awaited = { ...member('m3', true), name: '' };
  expect(decideJoining([member('m1'), awaited], wanted)).toEqual({ remove: [], promote: [], add: false });
});
