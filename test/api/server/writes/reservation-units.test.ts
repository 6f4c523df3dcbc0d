/**
 * Reservation units: their capacity passes from one task of the reservation to the next, and other tasks
 * never get it.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readAllocation, sumOf } from '../../../../api/server/writes/allocation.ts';
import { addNode, TestServer, taskDraft, tasks } from '../test-server.ts';

let server: TestServer;
beforeEach(async () => {
  server = await TestServer.start();
  await addNode(server, 'n1', { cpu: '4', memory: '4Gi', pods: '10' });
});
afterEach(() => server.close());

const bind = (name: string) =>
  server.post(`${tasks}/${name}/binding`, {
    apiVersion: 'gantry.dev/v1',
    kind: 'Binding',
    metadata: { name },
    target: { kind: 'Node', name: 'n1' },
  });

async function place(name: string, cpu: string, { unitOf, uses }: { unitOf?: string; uses?: string } = {}) {
  const draft = taskDraft(name, { cpu }) as ReturnType<typeof taskDraft> & { metadata: object; spec: object };
  const labels = uses === undefined ? {} : { labels: { 'gantry.dev/reservation': uses } };
  const spec = unitOf === undefined ? draft.spec : { ...draft.spec, reservation: unitOf };
  const made = await server.post(tasks, { ...draft, metadata: { ...draft.metadata, ...labels }, spec });
  expect(made.status).toBe(201);
  return await bind(name);
}

async function cpuUsed(): Promise<number> {
  const { kv } = await server.store.get('/registry/allocations/n1');
  return sumOf(readAllocation(kv))['cpu'] ?? 0;
}

it('only tasks with the label of a reservation can use the capacity of its unit', async () => {
  expect(await place('unit', '3', { unitOf: 'night' })).toMatchObject({ status: 201 });
  expect(await place('stranger', '2')).toMatchObject({
    status: 409,
    body: { message: expect.stringContaining('cpu 2, but only 1 of the total 4 is free') },
  });
  expect(await place('guest', '2', { uses: 'night' })).toMatchObject({ status: 201 });
  expect((await server.get(`${tasks}/guest`)).body.spec.unit).toBe('unit');
  expect(await cpuUsed()).toBe(3000);
});

it('a task that does not fit in the rest of a unit is bound like any other task', async () => {
  await place('unit', '2', { unitOf: 'night' });
  await place('first', '1500m', { uses: 'night' });
  expect(await place('second', '1', { uses: 'night' })).toMatchObject({ status: 201 });
  expect((await server.get(`${tasks}/second`)).body.spec.unit).toBeUndefined();
  expect(await cpuUsed()).toBe(3000);
});

it('a unit regains its capacity in the write that ends the task', async () => {
  await place('unit', '3', { unitOf: 'night' });
  await place('guest', '3', { uses: 'night' });
  await server.mergePatch(`${tasks}/guest/status`, { status: { phase: 'Succeeded' } });
  expect(await cpuUsed()).toBe(3000);
  expect(await place('stranger', '2')).toMatchObject({ status: 409 });
  expect(await place('next', '3', { uses: 'night' })).toMatchObject({ status: 201 });
});

it('a unit is deleted at once without an agent, and its tasks keep their resources', async () => {
  await place('unit', '3', { unitOf: 'night' });
  await place('guest', '2', { uses: 'night' });
  await server.delete(`${tasks}/unit`);
  expect((await server.get(`${tasks}/unit`)).status).toBe(404);
  expect(await cpuUsed()).toBe(2000);
});
