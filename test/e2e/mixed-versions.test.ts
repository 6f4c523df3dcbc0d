// @module-tag release
/** Runs a real agent and a real server of different releases together, as they run during an upgrade. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { needs } from '../kit/prerequisites.ts';
import { imageArchive } from '../kit/world/images.ts';
import { separateMachines } from '../kit/world/world.ts';
import { checkoutCommand } from './built-command.ts';
import { hasHistory, node20, previousRelease } from './previous-release.ts';

const image = { image: 'busybox:1', imagePullPolicy: 'Never' };
const lookUp =
  'until nslookup -type=a 0.web.default.task.cluster.local. | grep "^Address: .*[0-9]$" | grep -v :53; do sleep 1; done';

describe('a cluster of two releases', needs(hasHistory, node20), () => {
  it.each(['agent', 'server'])(
    "with an earlier %s runs tasks, and resolves a Deployment's task names",
    { timeout: 600_000 },
    async (earlier) => {
      const { machines, remove } = await separateMachines('mix1', 'mix2');
      onTestFinished(remove);
      const { mix1: server, mix2: node } = machines;
      server.command = node.command = checkoutCommand();
      (earlier === 'agent' ? node : server).command = await previousRelease();
      const { stdout } = await server.run('server', '--node-name', 'mix1');
      const [, token = ''] = /--token (\S+)/.exec(stdout) ?? [];
      await node.run('join', server.address, '--token', token, '--node-name', 'mix2');
      await server.gantry('image', 'load', await imageArchive('busybox'), '--as', image.image);

      const labels = { app: 'web' };
      const web = {
        name: 'main',
        ...image,
        command: ['sleep', '1000'],
        ports: [{ containerPort: 80 }],
      };
      await server.apply({
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        metadata: { name: 'web' },
        spec: {
          selector: { matchLabels: labels },
          template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers: [web] } },
        },
      });
      const containers = [{ name: 'main', ...image, command: ['sh', '-c', lookUp] }];
      await server.apply({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'client' },
        spec: { nodeName: 'mix2', restartPolicy: 'Never', containers },
      });
      const field = (path: string, ...what: string[]) =>
        server.kubectl('get', ...what, '-o', `jsonpath={${path}}`);
      await eventually(
        'the lookup succeeds',
        async () => (await field('.status.phase', 'pod/client')) === 'Succeeded',
      );
      const address = await field('.items[0].status.podIP', 'pods', '-l', 'app=web');
      expect((await server.kubectl('logs', 'client')).trim()).toBe(`Address: ${address}`);
    },
  );
});
