/**
 * `small-server` runs `gantry server` with 1 GB of memory and 10 GB of disk, on an imitation internet. The server builds
 * three Node.js applications from Git, serves them through an Ingress, and then releases a new commit of each.
 */
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Event, Node, Task } from '../../api/kinds/resources.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';
import { releaseTree } from '../../test/e2e/built-command.ts';
import { answerOf, projectFiles } from '../../test/e2e/laptop/project-files.ts';
import type { Account } from '../../test/kit/world/account.ts';
import { World } from '../../test/kit/world/world.ts';
import { interruptible } from '../kit/interruptible.ts';
import { LimitedMachine, memoryHierarchy, oomKills } from '../kit/limited-machine.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

const limits = { memoryBytes: 1e9, diskBytes: 10e9 };
const applications = ['shop', 'blog', 'wiki'];
const timeoutMs = 400_000;

const composeFile = (name: string): string => `services:
  ${name}:
    build: .
    restart: unless-stopped
    expose: [3000]
    healthcheck: {test: [CMD, wget, -qO/dev/null, 'http://127.0.0.1:3000'], interval: 5s}
    x-gantry: {hosts: [${name}.example.test]}
`;

export async function run(args: string[]): Promise<Table> {
  if (args.length > 0) throw new UsageError('usage: small-server');
  if (!existsSync(memoryHierarchy) || !releaseTree())
    throw new UsageError('small-server needs cgroup v1, and the release that test/install-tools.sh unpacks');
  const world = await World.create();
  let server: LimitedMachine | undefined;
  const measuring = async (): Promise<Table['rows']> => {
    await world.startServers();
    await world.publish('node:26-slim');
    const machine = await world.add('small', 'public');
    server = new LimitedMachine(machine);
    await server.limit(limits);
    const { user } = await world.add('developer', 'home');
    return new Scenario(server, user, machine.publicAddress).run().catch(async (error: unknown) => {
      process.stderr.write(await machine.evidence());
      throw error;
    });
  };
  const rows = await interruptible(measuring()).finally(async () => {
    await world.remove();
    await server?.remove();
  });
  return {
    title: 'One server with 1 GB of memory and 10 GB of disk',
    columns: ['step', 'seconds', 'peak memory, MB', 'peak disk, MB', 'requests', 'failed'],
    rows,
    notes: [
      'Memory excludes the page cache of files. The disk includes the release.',
      'The run fails if a request fails, a process is killed for lack of memory, or a task is evicted or restarts.',
    ],
  };
}

class Scenario {
  readonly #server: LimitedMachine;
  readonly #developer: Account;
  readonly #address: string;
  /** The applications that have answered once, and must go on answering. */
  readonly #served: string[] = [];
  readonly #rows: Table['rows'] = [];

  constructor(server: LimitedMachine, developer: Account, address: string) {
    this.#server = server;
    this.#developer = developer;
    this.#address = address;
  }

  async run(): Promise<Table['rows']> {
    const killsBefore = oomKills();
    await this.#step('gantry server', () => this.#server.sh('gantry server --timeout 200s'));
    const [node] = await this.#list<Node>('nodes');
    const { memory = 0 } = resourceAmounts(node?.status.capacity);
    if (memory > limits.memoryBytes) throw new Error(`the node reports ${memory} bytes of memory`);
    for (const name of applications) await this.#step(`create ${name}`, () => this.#create(name));
    await this.#step('a commit to all three at once', () => this.#updateAll());
    await this.#step('until the deployers sleep', () => this.#waitForSleep());
    await this.#step('serving', () => sleep(15_000));
    const faults = await this.#faults();
    if (oomKills() > killsBefore) faults.push('the kernel killed a process for lack of memory');
    if (this.#rows.some((row) => row.at(-1) !== 0)) faults.push('a request failed');
    if (faults.length > 0) throw new Error(faults.join('\n'));
    return this.#rows;
  }

  async #create(name: string): Promise<void> {
    await this.#developer.write({ ...projectFiles(name), [`${name}/compose.yaml`]: composeFile(name) });
    const repository = `https://git.test/${name}.git`;
    await this.#developer.sh(
      `cd ${name}; git init; git add .; git commit -m First; git push -u ${repository} main`,
    );
    await this.#server.sh(`gantry app create ${name} --git ${repository}`);
    await this.#waitFor(`${name} answers`, async () => (await this.#visit(name)) === answerOf(name));
    this.#served.push(name);
  }

  /** The commits change package.json, so the builds download their package again. */
  async #updateAll(): Promise<void> {
    for (const name of applications)
      await this.#developer.sh(`cd ${name}; echo >>package.json; sed -i 's/uid:/user:/' server.mjs
        git commit -am Second; git push`);
    for (const name of applications)
      await this.#waitFor(`${name} is updated`, async () => (await this.#visit(name)).includes('user: 1000'));
  }

  /** Does not use `gantry`, whose own memory would be measured. */
  #waitForSleep(): Promise<void> {
    return this.#waitFor(
      'the deployers sleep',
      async () => !(await this.#server.sh('ps -eo args')).includes('/deployer/'),
    );
  }

  async #faults(): Promise<string[]> {
    const [tasks, events] = [await this.#list<Task>('tasks'), await this.#list<Event>('events')];
    return [
      ...tasks
        .filter(({ status }) => status.containerStatuses?.some(({ restartCount }) => restartCount > 0))
        .map(({ metadata }) => `task ${metadata.name} restarted`),
      ...events
        .filter(({ reason = '' }) => /Evict|OOM|Preempt/.test(reason))
        .map(({ involvedObject, message }) => `${involvedObject.name}: ${message}`),
    ];
  }

  async #list<T>(resource: string): Promise<T[]> {
    return (JSON.parse(await this.#server.sh(`gantry get ${resource} -A -o json`)) as { items: T[] }).items;
  }

  /** Returns an empty string if the request fails. */
  async #visit(name: string): Promise<string> {
    const request = `curl -fsS --max-time 5 -H 'Host: ${name}.example.test' http://${this.#address}`;
    return (await this.#developer.try(request)).stdout;
  }

  async #waitFor(what: string, isDone: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    while (!(await isDone())) {
      if (performance.now() > deadline) throw new Error(`timed out waiting until ${what}`);
      await sleep(1000);
    }
  }

  /** Runs `work`, and meanwhile samples the memory and the disk, and requests the applications' pages. */
  async #step(name: string, work: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    let [memoryBytes, diskBytes, requests, failed, isDone] = [0, 0, 0, 0, false];
    const sampler = setInterval(
      () => (memoryBytes = Math.max(memoryBytes, this.#server.usedMemoryBytes())),
      50,
    );
    const observe = async (): Promise<void> => {
      while (!isDone) {
        diskBytes = Math.max(diskBytes, await this.#server.usedDiskBytes());
        for (const application of this.#served) {
          requests++;
          if ((await this.#visit(application)) === '') failed++;
        }
        await sleep(500);
      }
    };
    const finish = (): void => {
      isDone = true;
      clearInterval(sampler);
    };
    await Promise.all([work().finally(finish), observe()]);
    const measured = [(performance.now() - startMs) / 1000, memoryBytes / 1e6, diskBytes / 1e6].map(
      Math.round,
    );
    const row = [name, ...measured, requests, failed];
    process.stderr.write(`${row.join('  ')}\n`);
    this.#rows.push(row);
  }
}
