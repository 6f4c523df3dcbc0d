/**
 * Runs in a network namespace of its own. Lets the routes to another node settle, deletes them twice in the
 * ways that happen on a machine, and exits with an error unless they return.
 */
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { NodeRoutes } from '../../../nodeagent/network/routes/node-routes.ts';
import { eventually } from '../../kit/eventually.ts';

const ip = (...lines: string[]) => runCommand('ip', ['-batch', '-'], { input: `${lines.join('\n')}\n` });
await ip(
  'link add eth0 type veth peer name other',
  'address add 192.0.2.2/24 dev eth0',
  'link set other up',
  'link set eth0 up',
);

let syncs = 0;
const routes = new NodeRoutes({
  ranges: {
    own: ['10.64.0.0/24'],
    others: [{ node: 'n2', range: '10.64.1.0/24', address: '192.0.2.3' }],
    isLive: true,
    onChange: () => {},
    copy: async () => void syncs++,
  },
  address: '192.0.2.2',
  mode: 'auto',
  logger: silentLogger,
  // Timers run fast while time stands still, so that the periodic reinstallation of the rules restores nothing.
  clock: { ...systemClock, monotonicMs: () => 0, after: (_delayMs, run) => systemClock.after(10, run) },
});
await routes.start();
for (const loss of [['route delete 10.64.1.0/24'], ['link set eth0 down', 'link set eth0 up']]) {
  const before = syncs;
  await eventually('the routes have settled', () => syncs > before + 3);
  await ip(...loss);
  await eventually(`the route returns after ${loss[0]}`, async () =>
    (await ip('route show')).includes('10.64.1.0/24 via 192.0.2.3'),
  );
}
await routes.stop();
