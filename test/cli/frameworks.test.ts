import { afterAll, beforeAll, expect, test } from 'vitest';
import { frameworkLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Framework, Offer, Task } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

const namespace = 'default';
let line: CommandLine;

beforeAll(async () => {
  line = await commandLine();
  const { client } = line.cluster;
  const spec = { roles: ['research', 'ops'], hostname: 'desk' };
  await client.create(Framework, { metadata: { name: 'crawler', namespace }, spec });
  const status = { connected: true, suppressedRoles: ['ops'] };
  const patch = { type: 'merge' as const, body: { status } };
  await client.patch(Framework, { namespace, name: 'crawler' }, patch, { subresource: 'status' });
  for (const framework of ['crawler', 'other']) {
    const offered = { framework, node: 'n1', role: 'research', resources: { cpu: '2' } };
    await client.create(Offer, { metadata: { name: `${framework}-offer`, namespace }, spec: offered });
    await client.create(Task, {
      metadata: { name: `${framework}-17`, namespace, labels: { [frameworkLabel]: framework } },
      spec: { containers: [{ name: 'main', command: ['true'] }] },
    });
    const running = { name: 'main', ready: true, restartCount: 0, state: { running: {} } };
    const body = { status: { phase: 'Running', containerStatuses: [running] } };
    const task = { namespace, name: `${framework}-17` };
    await client.patch(Task, task, { type: 'merge', body }, { subresource: 'status' });
    line.logs.set(`${framework}-17/main`, `hello from ${framework}\n`);
  }
});
afterAll(() => line.stop());

test('describe shows the roles, offers and tasks of a framework', async () => {
  const { out } = await line.gantry('describe framework/crawler');
  expect(out).toMatch(/Scheduler: +connected, on desk/);
  expect(out).toMatch(/Roles: +research, ops \(offers suppressed\)/);
  expect(out).toMatch(/crawler-offer +n1 +research +cpu/);
  expect(out).toMatch(/crawler-17 +Running/);
  expect(out).not.toContain('other-');
});

test('logs of a framework prints the logs of its tasks', async () => {
  expect((await line.gantry('logs framework/crawler')).out).toBe('[crawler-17] hello from crawler\n');
});

test('get lists frameworks and offers', async () => {
  const { out } = await line.gantry('get frameworks,offers');
  expect(out).toContain('framework/crawler');
  expect(out).toContain('offer/crawler-offer');
});
