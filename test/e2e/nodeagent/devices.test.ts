import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { NodeDevices } from '../../../nodeagent/cpus-and-devices/node-devices.ts';
import { LocalAgent } from './local-agent.ts';

describe('a task that requests a device', () => {
  const agent = new LocalAgent();
  const deviceNodes = [{ path: '/dev/gpu0', hostPath: '/dev/null' }];
  const gpu = { name: 'gpu0', containerEdits: { env: ['GPU=gpu0'], deviceNodes } };
  beforeAll(async () => {
    const { rootDirectory } = agent;
    const cdi = join(rootDirectory, 'cdi');
    mkdirSync(cdi);
    writeFileSync(join(cdi, 'gpu.json'), JSON.stringify({ kind: 'example.com/gpu', devices: [gpu] }));
    const devices = await NodeDevices.open({
      rootDirectory,
      hostRoot: rootDirectory,
      cdiDirectories: [cdi],
      bootId: '',
      records: () => agent.records,
      clock: systemClock,
      logger: silentLogger,
    });
    await agent.up({ devices });
  });
  afterAll(() => agent.remove());

  it('can use it, while other tasks cannot', async () => {
    const command = ['sh', '-c', 'test -c /dev/gpu0 && test "$GPU" = gpu0 && exec 3< /dev/gpu0'];
    const resources = { limits: { 'example.com/gpu': '1' }, requests: { 'example.com/gpu': '1' } };
    await agent.create('has', { command, resources }, { restartPolicy: 'Never' });
    await agent.create('lacks', { command }, { restartPolicy: 'Never' });
    expect((await agent.over('has')).status.phase).toBe('Succeeded');
    expect((await agent.over('lacks')).status.phase).toBe('Failed');
  });
});
