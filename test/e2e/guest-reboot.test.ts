// @module-tag release
/**
 * A rolling maintenance runs `systemctl reboot` on a node that is an emulated guest. The guest's kernel really
 * restarts, and systemd starts Gantry again.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Node, NodeMaintenance, Task } from '../../api/kinds/resources.ts';
import { taskAddress } from '../../api/kinds/tasks/task-address.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { needs } from '../kit/prerequisites.ts';
import { type Guest, guestPrerequisites } from '../kit/world/guest.ts';
import type { Machine } from '../kit/world/machine.ts';
import { World, worldPrerequisites } from '../kit/world/world.ts';
import { manifest } from './features/test-namespace.ts';
import { joinCommandIn, publishWebImage } from './rented/rented-cluster.ts';

const slowMs = 900_000;
const bootIdFile = '/proc/sys/kernel/random/boot_id';

describe('a guest with systemd', {
  ...needs(...worldPrerequisites, ...guestPrerequisites),
  timeout: slowMs,
}, () => {
  let world: World;
  let server: Machine;
  let guest: Guest;

  const get = async <T>(words: string): Promise<T> =>
    JSON.parse(await server.root.sh(`gantry get ${words} -o json`));
  const apply = (object: object, flags = ''): Promise<string> =>
    server.root.sh(`gantry apply -f - ${flags}`, { input: JSON.stringify(object) });

  /** Starts a web server that answers with the boot ID of its node. */
  function startWeb(name: string, type: string, port: number): Promise<string> {
    const script = `cp ${bootIdFile} /tmp/index.html; exec httpd -f -p ${port} -h /tmp`;
    const main = {
      name: 'main',
      image: 'busybox:1',
      command: ['sh', '-ec', script],
      readinessProbe: { tcpSocket: { port } },
    };
    const template = { spec: { terminationGracePeriodSeconds: 1, hostNetwork: false, containers: [main] } };
    return apply(manifest('gantry.dev/v1', 'Job', name, { spec: { type, template } }), '--wait --timeout 4m');
  }

  const runningTasks = async (job: string): Promise<Task[]> =>
    (await get<{ items: Task[] }>(`tasks -l gantry.dev/job=${job}`)).items.filter(
      ({ status }) => status.phase === 'Running',
    );

  beforeAll(async () => {
    world = await World.create();
    await publishWebImage(world);
    server = await world.add('reboot-server', 'public');
    guest = await world.addGuest('reboot-guest', 'home', { withSystemd: true });
    // Emulation makes the node start too slowly for the default timeout.
    await guest.sh(`${joinCommandIn(await server.root.sh('gantry server'))} --timeout 6m`);
    await startWeb('daemon', 'PerNode', 8080);
    await server.root.sh(`gantry cordon ${server.name}`);
    await startWeb('web', 'Service', 8081);
    await server.root.sh(`gantry uncordon ${server.name}`);
  }, slowMs);
  afterAll(() => world?.remove());

  it('is drained, updated, rebooted, checked and uncordoned', async () => {
    const before = await guest.sh(`cat ${bootIdFile}`);
    const log = (step: string): string => `echo ${step} $(cat ${bootIdFile}) >>/var/log/steps`;
    await apply(
      manifest('gantry.dev/v1', 'NodeMaintenance', 'patch', {
        spec: {
          nodeSelector: { matchLabels: { 'kubernetes.io/hostname': guest.name } },
          update: { command: ['sh', '-ec', `${log('update')}; touch /var/run/reboot-required`] },
          reboot: { policy: 'IfRequired', command: ['systemctl', 'reboot'] },
          check: { command: ['sh', '-ec', `systemctl is-active gantry; ${log('check')}`] },
        },
      }),
    );
    const outcome = await eventually(
      'the round ends',
      async () =>
        (await get<NodeMaintenance>('nodemaintenance/patch')).status.conditions?.find(
          ({ type }) => type === 'Complete' || type === 'Failed',
        ),
      slowMs / 3,
    );
    expect(outcome.message).toContain('1 of 1 nodes updated');

    const after = await guest.sh(`cat ${bootIdFile}`);
    expect(after).not.toBe(before);
    expect(await guest.sh('cat /var/log/steps')).toBe(`update ${before}\ncheck ${after}`);
    // The agent has terminated the per-node task, for which systemd would otherwise wait 90 seconds.
    expect(await guest.sh('journalctl --boot=-1 --unit=gantry --output=cat')).toMatch(
      /"isClean":true.*node shutdown/,
    );
    const { spec, status } = await get<Node>(`node/${guest.name}`);
    expect([status.nodeInfo?.bootID, spec.unschedulable ?? false]).toEqual([after, false]);
    expect((await runningTasks('web')).map(({ spec }) => spec.nodeName)).toEqual([server.name]);
    await eventuallyPasses(async () => {
      const daemon = (await runningTasks('daemon')).find(({ spec }) => spec.nodeName === guest.name);
      expect(await server.root.sh(`curl -fsS -m 10 ${taskAddress(daemon!)}:8080`)).toBe(after);
    });
  });
});
