import { expect, test } from 'vitest';
import {
  type Allocation,
  allocationWrite,
  readAllocation,
  sumOf,
  whyNotFitting,
} from '../../../../api/server/writes/allocation.ts';

const small = { requests: { cpu: 100, pods: 1 }, ports: [] };
const large = { requests: { cpu: 4000, pods: 1 }, ports: ['TCP/80'] };

function written(allocation: Allocation): Buffer {
  const { operation } = allocationWrite('n1', undefined, allocation);
  return operation?.type === 'put' ? operation.value : Buffer.alloc(0);
}

test('an allocation round-trips, and stores identical requests of many tasks only once', () => {
  const keys = Array.from({ length: 100 }, (_, at) => `default/t${at}`);
  const allocation = {
    tasks: Object.fromEntries([...keys.map((key) => [key, { ...small }]), ['default/other', large]]),
    volumes: { v1: 1024 },
  };
  const value = written(allocation);
  expect(readAllocation({ value, modRevision: 1 })).toEqual(allocation);
  expect(value.toString().split('"cpu"')).toHaveLength(3);
  const again = readAllocation({ value, modRevision: 1 });
  expect(written({ ...again, tasks: { ...again.tasks, 'default/more': { ...small } } }).length).toBe(
    value.length + '"default/more",'.length,
  );
});

test('the older record format with one entry per task is still readable', () => {
  const value = Buffer.from(JSON.stringify({ tasks: { 'default/a': { uid: 'u', ...small } } }));
  expect(readAllocation({ value, modRevision: 1 }).tasks['default/a']).toMatchObject(small);
});

test('tasks on reclaimed resources are counted separately from the guaranteed capacity', () => {
  const guest = { requests: { cpu: 300, memory: 5, pods: 1 }, ports: [], lent: true as const };
  const allocation = { tasks: { 'default/own': small, 'default/guest': guest } };
  expect(sumOf(allocation)).toEqual({ cpu: 100, pods: 2, 'lent cpu': 300, 'lent memory': 5 });
  const space = {
    allocation,
    used: sumOf(allocation),
    devices: [],
    volumeDirectory: undefined,
    sharesPorts: false,
  };
  const capacity = { cpu: 1000, pods: 9, 'lent cpu': 500 };
  expect(whyNotFitting({ ...space, capacity }, { ...small, requests: { cpu: 900 } })).toBeUndefined();
  expect(
    whyNotFitting({ ...space, capacity }, { ...small, requests: { cpu: 200 }, lent: true }),
  ).toBeUndefined();
  expect(whyNotFitting({ ...space, capacity }, { ...small, requests: { cpu: 900 }, lent: true })).toBe(
    'it needs lent cpu 900m, but only 200m of the total 500m is free',
  );
  expect(readAllocation({ value: written(allocation), modRevision: 1 })).toEqual(allocation);
});
