/** Runs the frameworks of docs/examples as separate programs that find the cluster through the kubeconfig. */
import { execa } from 'execa';
import { beforeAll, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { framework } from '../../../client/index.ts';
import type { Resource } from '../../../client/mesos/messages.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { eventually } from '../../kit/eventually.ts';
import { root } from '../../structure/source-tree.ts';
import type { LocalCluster } from '../local-cluster.ts';

export function frameworksSuite(cluster: LocalCluster): void {
  beforeAll(() => cluster.up('--nodes', '3'));

  async function linesOf(example: string): Promise<string[]> {
    const { stdout } = await execa(process.execPath, [`docs/examples/${example}`], {
      cwd: root,
      env: cluster.environment,
    });
    return stdout.split('\n');
  }

  it('the first example framework runs five tasks to success and exits', async () => {
    const lines = await linesOf('first-framework.ts');
    const succeeded = lines.filter((line) => line.endsWith(': Succeeded')).sort();
    expect(succeeded, lines.join('\n')).toEqual([1, 2, 3, 4, 5].map((number) => `task-${number}: Succeeded`));
  });

  it('a framework that uses the scheduler as a library places a worker on each node', async () => {
    const lines = await linesOf('packing-framework.ts');
    expect(lines.filter((line) => line.includes(': Succeeded')).length, lines.join('\n')).toBe(3);
    const nodes = lines.flatMap((line) => / goes to (\S+)$/.exec(line)?.[1] ?? []);
    expect(nodes.sort()).toEqual(['n1', 'n2', 'n3']);
  });

  it('a framework survives a master restart, and its tasks stop when it exits', async () => {
    const registered: string[] = [];
    const phases: string[] = [];
    const stop = new AbortController();
    const run = framework({
      name: 'lasting',
      master: `http://127.0.0.1:${cluster.record.mesosPort}`,
      logger: silentLogger,
    })
      .onRegistered(({ id }) => void registered.push(id))
      .onOffers(([offer], { launch }) => {
        if (phases.length === 0)
          launch(offer!, [{ id: 'long', command: 'sleep 1000', requests: { cpu: 0.1 } }]);
      })
      .onStatus(({ phase }) => void phases.push(phase))
      .run(stop.signal);
    await eventually('a task that runs', () => phases.includes('Running'));
    process.kill(cluster.parts.parts.mesos!.pid, 'SIGKILL');
    await eventually('another subscription', () => registered.length > 1);
    expect(new Set(registered).size).toBe(1);
    stop.abort();
    await run;
    await eventually('the end of the task', async () => {
      const { items } = await cluster.json<{ items: { status: { phase: string } }[] }>('get', 'tasks');
      return items.every(({ status }) => status.phase !== 'Running');
    });
  });

  it("a role's reserved resources and persistent volume pass to its next task", async () => {
    const master = `http://127.0.0.1:${cluster.record.mesosPort}`;
    const resource = (name: string, value: number): Resource => {
      return { name, type: 'SCALAR', scalar: { value }, role: 'db', reservation: {} };
    };
    const room = [resource('cpus', 0.1), resource('mem', 32)];
    const disk = { persistence: { id: 'files' }, volume: { container_path: 'files', mode: 'RW' as const } };
    const volume = { ...resource('disk', 16), disk };
    const command = 'echo "$MESOS_TASK_ID" >> files/tasks; test "$(cat files/tasks | xargs)" = "$WANTED"';
    const started: string[] = [];
    const ended: string[] = [];
    const run = framework({ name: 'files', role: 'db', master, logger: silentLogger })
      .onOffers((offers, { call, launch }) => {
        const task = (id: string, wanted: string) => {
          const mesos = { resources: [...room, volume] };
          return { id, command, env: { WANTED: wanted }, requests: {}, mesos };
        };
        const own = offers.find((offer) => offer.mesos.resources?.some((one) => one.disk?.persistence));
        if (started.length === 0) {
          const [{ mesos } = { mesos: undefined }] = offers;
          const reserve = { resources: [...room, resource('disk', 16)] };
          started.push('none');
          call({
            type: 'ACCEPT',
            accept: {
              offer_ids: [mesos!.id],
              operations: [
                { type: 'RESERVE', reserve },
                { type: 'CREATE', create: { volumes: [volume] } },
              ],
            },
          });
        } else if (own && started.length === 1) {
          started.push('one');
          launch(own, [task('one', 'one')]);
        } else if (own && ended.length === 1 && started.length === 2) {
          started.push('two');
          launch(own, [task('two', 'one two')]);
        }
      })
      .onStatus(({ id, phase, hasEnded, message }, { finish }) => {
        if (hasEnded) ended.push(`${id}: ${phase} ${phase === 'Failed' ? message : ''}`.trim());
        if (ended.length === 2) finish();
      })
      .run();
    await run;
    expect(ended).toEqual(['one: Succeeded', 'two: Succeeded']);

    const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
    const unit = items.find(({ spec }) => spec.reservation !== undefined);
    const agent_id = { value: unit?.spec.nodeName ?? '' };
    const ask = async (type: string, part: object): Promise<void> => {
      const headers = { 'content-type': 'application/json', accept: 'application/json' };
      const body = JSON.stringify({ type, [type.toLowerCase()]: { agent_id, ...part } });
      const answer = await fetch(`${master}/api/v1`, { method: 'POST', headers, body });
      expect([answer.status, await answer.text()]).toEqual([202, '']);
    };
    await ask('DESTROY_VOLUMES', { volumes: [volume] });
    await ask('UNRESERVE_RESOURCES', { resources: [...room, resource('disk', 16)] });
    await eventually('nothing is left', async () => {
      const left = await cluster.json<{ items: unknown[] }>('get', 'rsv,pvc,pv');
      return left.items.length === 0;
    });
  });
}
