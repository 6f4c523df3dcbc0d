/** Tests when `gantry server --recover-quorum` refuses to run. */
import { expect, test } from 'vitest';
import { type Peer, recoveryRefusal } from '../../../cluster/etcd/decide-recovery.ts';

const own = { name: 'm1', isLearner: false, hasQuorum: false, raftIndex: 10 };
const peer = (name: string, changes: Partial<Peer> = {}): Peer => ({
  name,
  isLearner: false,
  hasQuorum: false,
  raftIndex: undefined,
  isRunning: false,
  ...changes,
});
const threeLost = [peer('m3'), peer('m4'), peer('m5')];

test.each<[string, Peer[]]>([
  ['two of three are lost', [peer('m2'), peer('m3')]],
  [
    'only a learner runs beside it',
    [peer('m2'), peer('m3'), peer('m4', { isLearner: true, isRunning: true })],
  ],
  ['the other survivor of five is not ahead', [peer('m2', { isRunning: true, raftIndex: 10 }), ...threeLost]],
])('a recovery is allowed when %s', (_when, peers) => {
  expect(recoveryRefusal(own, peers)).toBeUndefined();
});

test.each<[string, Partial<Peer>, Peer[]]>([
  ['etcd on m1 still has a quorum', { hasQuorum: true }, [peer('m2'), peer('m3')]],
  ['etcd on m2 still has a quorum', {}, [peer('m2', { hasQuorum: true }), peer('m3')]],
  ['running on m2, which makes a quorum', {}, [peer('m2', { isRunning: true }), peer('m3')]],
  ['m2 has newer data', {}, [peer('m2', { isRunning: true, raftIndex: 11 }), ...threeLost]],
  ['m1 is a learner', { isLearner: true }, [peer('m2')]],
])('a recovery is refused with "%s"', (words, changes, peers) => {
  expect(recoveryRefusal({ ...own, ...changes }, peers)).toContain(words);
});
