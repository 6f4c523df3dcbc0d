/** A shop whose tasks, statuses and logs a test writes itself, on a real API server and a virtual clock. */
import { expect, onTestFinished } from 'vitest';
import { Job, Node, type Resource, Task } from '../../../api/kinds/resources.ts';
import { type KubeObject, ownerReference, timestamp } from '../../../api/meta/object-meta.ts';
import type { Diagnosis } from '../../../operations/why/diagnosis.ts';
import { type CommandLine, commandLine, type RunOptions } from '../../cli/command-line.ts';

const namespace = 'default';

export const secret = (url: string): string =>
  `{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {DATABASE_URL: "${url}"}}`;

export const job = (name: string, container = '', spec = 'type: Service'): string =>
  `{apiVersion: gantry.dev/v1, kind: Job, metadata: {name: ${name}}, spec: {${spec},
    template: {spec: {hostNetwork: false, containers: [{name: main, command: [run], ${container}}]}}}}`;

export const service = (name: string, port: number, place = namespace): string =>
  `{apiVersion: v1, kind: Service, metadata: {name: ${name}, namespace: ${place}},
    spec: {selector: {gantry.dev/job: ${name}}, ports: [{port: ${port}}]}}`;

const conmonTime = (timeMs: number): string => new Date(timeMs).toISOString().replace('Z', '000000+00:00');

export const usesDatabase = 'envFrom: [{secretRef: {name: login}}]';

export class ScriptedShop {
  readonly #line: CommandLine;
  /** The name of each job's only task. */
  readonly #tasks = new Map<string, string>();
  #starts = 0;

  constructor(line: CommandLine) {
    this.#line = line;
  }

  /** Starts web and worker, which use db. Web also uses cache, and names a host that has never existed. */
  static async open(): Promise<ScriptedShop> {
    const line = await commandLine();
    onTestFinished(() => line.stop());
    const shop = new ScriptedShop(line);
    await shop.apply(
      '{apiVersion: v1, kind: Node, metadata: {name: n1}}',
      secret('postgres://app:first-secret@db/shop'),
      job(
        'web',
        `${usesDatabase}, env: [{name: CACHE_HOST, value: cache}, {name: TRACE_HOST, value: tracer}]`,
      ),
      job('worker', usesDatabase),
      job('db'),
      job('cache'),
      service('db', 5432),
      service('cache', 6379),
    );
    await shop.report(Node, 'n1', { allocatable: { cpu: '16', memory: '16Gi', pods: '20' } });
    for (const name of ['db', 'cache', 'web', 'worker']) await shop.start(name);
    await shop.pass(120);
    return shop;
  }

  /** Runs a command while the clock stands still, because the verdicts depend on when things happened. */
  async gantry(words: string, options?: RunOptions): Promise<string> {
    const { code, out, err } = await this.#line.start(words, options);
    expect(code, err).toBe(0);
    return out;
  }

  apply(...documents: string[]): Promise<string> {
    return this.gantry('apply -f -', { stdin: documents.join('\n---\n') });
  }

  /** Also returns the suggested command that changes something, if there is one. */
  async why(name: string, options?: RunOptions): Promise<Diagnosis & { fix: string | undefined }> {
    const diagnosis: Diagnosis = JSON.parse(await this.gantry(`why job/${name} -o json`, options));

    const fix = diagnosis.remedies.find(
      ({ command }) => !/^gantry (logs|get|describe|why|history|top|image list)/.test(command),
    );
    return { ...diagnosis, fix: fix?.command };
  }

  async pass(seconds: number): Promise<void> {
    await this.#line.cluster.clock.advance(seconds * 1000);
  }

  /** Lets time pass without running the timers in between. */
  jump(seconds: number): void {
    this.#line.cluster.clock.jump(seconds * 1000);
  }

  get cluster(): CommandLine['cluster'] {
    return this.#line.cluster;
  }

  /** Replaces the job's task with a new one, which is ready unless `status` describes its containers. */
  async start(name: string, status: object = {}, imageID?: string): Promise<void> {
    await this.stop(name);
    await this.addReplica(name, status, imageID);
  }

  /** Starts a further task, which `log`, `crash` and `stop` then act on. */
  async addReplica(name: string, status: object = {}, imageID?: string, node = 'n1'): Promise<void> {
    const { client } = this.#line.cluster;
    const owner = await client.get(Job, { namespace, name });
    const task = `${name}-0-${++this.#starts}`;
    this.#tasks.set(name, task);
    await client.create(Task, {
      metadata: {
        namespace,
        name: task,
        labels: { ...owner.spec.template.metadata?.labels, 'gantry.dev/job': name },
        ownerReferences: [ownerReference(owner)],
      },
      spec: { ...owner.spec.template.spec, job: name },
    });
    await client.commit({ mode: 'AllOrNothing', binds: [{ namespace, name: task, node }] });
    await this.report(Task, task, {
      phase: 'Running',
      startTime: this.#now,
      addresses: [`10.64.0.${this.#starts}`],
      conditions: [
        {
          type: 'Ready',
          status: 'containerStatuses' in status ? 'False' : 'True',
          lastTransitionTime: this.#now,
        },
      ],
      containerStatuses: [
        { name: 'main', ready: true, restartCount: 0, imageID, state: { running: { startedAt: this.#now } } },
      ],
      ...status,
    });
    await this.report(Job, name, { readyReplicas: 1 });
  }

  async stop(name: string): Promise<void> {
    const task = this.#tasks.get(name);
    if (task) await this.#line.cluster.endTasks(task);
    this.#tasks.delete(name);
    const { metadata } = await this.#line.cluster.client.get(Job, { namespace, name });
    await this.report(Job, name, {
      phase: 'Running',
      observedGeneration: metadata.generation,
      readyReplicas: 0,
      problem: null,
    });
  }

  log(name: string, text: string): void {
    this.#line.logs.set(`${this.#tasks.get(name)}/main`, `${text}\n`);
  }

  /** Writes a log with timestamps. Each line is logged once a second, from and until that many seconds ago. */
  timedLog(name: string, ...periods: [from: number, until: number, line: string][]): void {
    const nowMs = this.#line.cluster.clock.now();
    const lines = periods.flatMap(([from, until, line]) =>
      Array.from(
        { length: from - until + 1 },
        (_, at) => `${conmonTime(nowMs - (from - at) * 1000)} ${line.replace('#', `${at}`)}`,
      ),
    );
    this.log(name, lines.sort().join('\n'));
  }

  async crash(name: string, log: string, restartCount = 2): Promise<void> {
    const [since, reason] = [this.#now, 'CrashLoopBackOff'];
    const lastState = { terminated: { exitCode: 1, reason: 'Error', startedAt: since, finishedAt: since } };
    this.log(name, log);
    await this.report(Task, this.#tasks.get(name)!, {
      conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: since }],
      containerStatuses: [
        { name: 'main', ready: false, restartCount, state: { waiting: { reason } }, lastState },
      ],
    });
    await this.report(Job, name, {
      readyReplicas: 0,
      problem: { state: 'Unavailable', reason, message: 'it crashes', since },
    });
  }

  async failRequests(name: string, log: string): Promise<void> {
    const [type, message] = ['RequestsFailing', '100% of requests fail with status 500'];
    this.log(name, log);
    await this.report(Job, name, {
      conditions: [{ type, status: 'True', reason: type, message, lastTransitionTime: this.#now }],
    });
  }

  get #now(): string {
    return timestamp(this.#line.cluster.clock.now());
  }

  async report(kind: Resource<KubeObject>, name: string, status: object): Promise<void> {
    const key = kind.namespaced ? { namespace, name } : { name };
    await this.#line.cluster.client.patch(
      kind,
      key,
      { type: 'merge', body: { status } },
      { subresource: 'status' },
    );
  }
}
