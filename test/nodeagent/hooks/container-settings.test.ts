/** Any user who may edit a task can write its container settings, so the hooks must not trust them. */
import { expect, it } from 'vitest';
import { containersAnnotation } from '../../../api/kinds/tasks/container-settings.ts';
import type { Start, StartHook } from '../../../nodeagent/hooks/hook.ts';
import { hostDevicesHook } from '../../../nodeagent/hooks/host-devices.ts';
import { ulimitsHook } from '../../../nodeagent/hooks/ulimits.ts';

async function run(hook: StartHook, settings: unknown, { driver = 'oci', mounts = [] as object[] } = {}) {
  const annotations = { [containersAnnotation]: JSON.stringify({ main: settings }) };
  const record = { task: { metadata: { annotations } } };
  const start = {
    record,
    driver,
    container: { name: 'main' },
    node: { name: 'n1' },
    spec: { mounts },
  } as unknown as Start;
  return { refusal: await hook(start), spec: start.spec };
}

const devices = [{ mountPath: '/dev/own', permissions: 'r' }];
const mount = { source: '/dev/null', destination: '/dev/own', readOnly: false, volume: 'hostPath' };

it('a writable hostPath mount of a device becomes that device', async () => {
  expect((await run(hostDevicesHook, { devices }, { mounts: [mount] })).spec).toMatchObject({
    mounts: [],
    deviceEdits: [{ deviceNodes: [{ path: '/dev/own', hostPath: '/dev/null', permissions: 'r' }] }],
  });
});

it.each([{ readOnly: true }, { volume: 'directory' }, { source: '/' }, { destination: '/other' }])(
  'a mount with %j gives no device',
  async (change) => {
    const { refusal, spec } = await run(hostDevicesHook, { devices }, { mounts: [{ ...mount, ...change }] });
    expect(refusal?.message).toContain('must be a writable hostPath mount');
    expect(spec.deviceEdits).toBeUndefined();
  },
);

it('a ulimit is refused if it gives a priority on the node, or if the driver cannot set it', async () => {
  const realtime = await run(ulimitsHook, { ulimits: [{ name: 'rtprio', soft: -1, hard: -1 }] });
  expect(realtime.refusal?.message).toContain('SYS_RESOURCE');
  const onCri = await run(ulimitsHook, { ulimits: [{ name: 'core', soft: 0, hard: 0 }] }, { driver: 'cri' });
  expect(onCri.refusal?.message).toContain('only oci');
});

it.each([null, 'text', { ulimits: 1 }, { ulimits: [null] }, { ulimits: [{ name: 'x', soft: 1, hard: 1 }] }])(
  'the settings %j count as unset',
  async (settings) => {
    expect(await run(ulimitsHook, settings)).toEqual({ refusal: undefined, spec: { mounts: [] } });
  },
);
