// @module-tag ci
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
    const restricted = { hostPath: '/dev/null', fileMode: 0o660 };
    const containerEdits = {
      deviceNodes: [
        { ...restricted, path: '/dev/render', uid: 0, gid: 109 },
        { ...restricted, path: '/dev/own' },
      ],
      additionalGids: [0, 109],
      intelRdt: { closID: 'fast' },
    };
    writeFileSync(
      join(cdi, 'card.json'),
      JSON.stringify({ kind: 'example.com/card', devices: [{ name: 'a', containerEdits }] }),
    );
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

  it("gets the device's groups, and hears of the settings that were not applied", async () => {
    const command = ['sh', '-c', 'exec 3<> /dev/render 4<> /dev/own && test "$(id -G)" = "1000 109"'];
    const resources = { limits: { 'example.com/card': '1' }, requests: { 'example.com/card': '1' } };
    const securityContext = { runAsUser: 1000, runAsGroup: 1000 };
    await agent.create('user', { command, resources, securityContext }, { restartPolicy: 'Never' });
    expect((await agent.over('user')).status.phase).toBe('Succeeded');
    const warnings = agent.events.filter(({ reason }) => reason === 'DeviceSettingsIgnored');
    expect(warnings).toMatchObject([{ message: expect.stringMatching(/: intelRdt$/) }]);
  });
});
