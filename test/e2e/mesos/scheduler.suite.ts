/** Runs an unmodified Mesos scheduler on a local cluster. */
import { execa } from 'execa';
import { afterAll, expect, it } from 'vitest';
import type { Framework, Task } from '../../../api/kinds/resources.ts';
import type { ObjectList } from '../../../api/meta/object-meta.ts';
import { eventually } from '../../kit/eventually.ts';
import { Lines } from '../../kit/lines.ts';
import type { LocalCluster } from '../local-cluster.ts';

/** Not the default port, so that a restart must remember it. */
export const masterPort = 5150;

export function schedulerSuite(cluster: LocalCluster): void {
  const running: Lines[] = [];

  afterAll(async () => {
    for (const lines of running) await lines.end();
  });

  class Scheduler {
    readonly #process;
    readonly lines: Lines;

    constructor(instances: number, id = '') {
      const program = new URL('mesos-scheduler.mjs', import.meta.url).pathname;
      const args = [`${cluster.record.mesosPort}`, `${instances}`, cluster.directory, id];
      this.#process = execa('node', ['--no-warnings', program, ...args], { reject: false });
      this.lines = new Lines(this.#process);
      running.push(this.lines);
    }

    say(line: string): void {
      this.#process.stdin.write(`${line}\n`);
    }
  }

  const tasks = async () => (await cluster.json<ObjectList<Task>>('get', 'tasks')).items;
  const frameworks = async () => (await cluster.json<ObjectList<Framework>>('get', 'frameworks')).items;
  const pids = async () => (await tasks()).map(({ status }) => status.containerStatuses?.[0]?.pid).sort();

  async function tearDown(scheduler: Scheduler): Promise<void> {
    scheduler.say('teardown');
    await eventually(
      'nothing is left',
      async () => [...(await frameworks()), ...(await tasks())].length === 0,
    );
  }

  it('a Mesos scheduler launches tasks, fails over, scales and tears down', async () => {
    const first = new Scheduler(2);
    await first.lines.until(/heard: subscribed/);
    for (let count = 0; count < 2; count++) await first.lines.until(/heard: TASK_RUNNING judge\.loop-/);
    const [{ metadata } = { metadata: { uid: '', name: '' } }] = await frameworks();
    const { stdout } = await cluster.succeed('logs', (await tasks())[0]?.metadata.name ?? '');
    expect(stdout).toMatch(/^on \d+\.\d+/m);

    const before = await pids();
    await first.lines.end();
    await eventually('the framework is disconnected', async () => !(await frameworks())[0]?.status.connected);
    const second = new Scheduler(1, metadata.uid);
    await second.lines.until(new RegExp(`heard: subscribed ${metadata.uid}`));
    // The existing tasks keep running, and one more starts because the client does not remember them.
    const after = await eventually('three tasks run', async () => {
      const now = await pids();
      return now.length === 3 && now.every(Boolean) && now;
    });
    expect(after).toEqual(expect.arrayContaining(before));

    const [task] = await tasks();
    const origin = JSON.parse(task?.metadata.annotations?.['gantry.dev/mesos'] ?? '{}');
    second.say(`kill ${origin.tasks[0].id} ${origin.agent}`);
    await second.lines.until(new RegExp(`heard: TASK_(KILLED|FINISHED) ${origin.tasks[0].id}`));

    await tearDown(second);
  });

  it('the loopback endpoints of the master and the scheduler reject containers and other users', async () => {
    const { mesosPort, schedulerMetricsPort } = cluster.record;
    const urls = [
      `http://127.0.0.1:${mesosPort}/state`,
      `http://127.0.0.1:${schedulerMetricsPort}/decisions`,
    ];
    const statuses = async (command: string[], setup = ''): Promise<string> => {
      const script = `${setup} for (const url of ${JSON.stringify(urls)}) console.log((await fetch(url)).status);`;
      const [file = '', ...args] = [...command, process.execPath, '--input-type=module', '--eval', script];
      return (await execa(file, args)).stdout;
    };
    expect(await statuses([])).toBe('200\n200');
    // Imitate a host-network task: root, in its own PID namespace.
    expect(await statuses(['unshare', '--pid', '--fork'])).toBe('403\n403');
    expect(await statuses([], 'process.setuid(65534);')).toBe('403\n403');
  });

  it('the Mesos master keeps its port when the cluster is restarted', async () => {
    await cluster.succeed('down', '--keep-data', '--name', cluster.name);
    await cluster.up();
    expect(cluster.record.mesosPort).toBe(masterPort);
    const scheduler = new Scheduler(1);
    await scheduler.lines.until(/heard: TASK_RUNNING/);
    await tearDown(scheduler);
  });
}
