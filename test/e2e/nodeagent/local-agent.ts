/** A single node agent with real containers and a fake API server, for tests of node features. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { Happening } from '../../../client/event-recorder.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { NodeAgent } from '../../../nodeagent/agent.ts';
import { detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { destroyNode } from '../../../nodeagent/destroy.ts';
import { Executors } from '../../../nodeagent/executors/executors.ts';
import { ImagePuller, type PullerOptions } from '../../../nodeagent/images/image-puller.ts';
import { logPaths } from '../../../nodeagent/logs/log-files.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import {
  type NodeResources,
  type NodeResourcesOptions,
  nodeResources,
} from '../../../nodeagent/node/node-resources.ts';
import { idMappingProblem } from '../../../nodeagent/runtime/oci/id-mapping.ts';
import { openRuntime } from '../../../nodeagent/runtime/open-runtime.ts';
import type { DriverName, Runtime } from '../../../nodeagent/runtime/runtime.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { TaskRecords } from '../../../nodeagent/task/task-records.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { busyboxImages } from '../../kit/busybox-image.ts';
import { eventually } from '../../kit/eventually.ts';
import { task as taskObject } from '../../kit/nodeagent-objects.ts';
import { tracesOf } from './machine-traces.ts';

export class LocalAgent {
  readonly marker = `gantry-test-${randomBytes(3).toString('hex')}`;
  readonly rootDirectory = mkdtempSync(join(tmpdir(), `${this.marker}-`));
  readonly runDirectory = `/run/${this.marker}`;
  readonly client = new FakeCluster(systemClock).client;
  readonly events: Happening[] = [];
  resources: NodeResources | undefined;
  executors: Executors | undefined;
  readonly #driver: DriverName;
  #runtime: Runtime | undefined;
  #agent: NodeAgent | undefined;
  #imageDirectory = '';

  constructor(driver: DriverName = 'oci') {
    this.#driver = driver;
  }

  async up(
    facts: Partial<NodeFacts> = {},
    pulling: Omit<PullerOptions, 'directory' | 'clock'> = {},
  ): Promise<void> {
    this.#imageDirectory ||= await busyboxImages(this.rootDirectory);
    const cgroups = await detectCgroups();
    await cgroups?.create(`/${this.marker}`);
    const { client, rootDirectory, runDirectory } = this;
    const problem = await idMappingProblem(rootDirectory);
    const place = { rootDirectory, runDirectory, imageDirectory: this.#imageDirectory };
    const options = { ...place, ...(cgroups ? { cgroups } : {}), logger: silentLogger };
    this.#runtime = await openRuntime(this.#driver, options);
    const inGroups = { cgroupParent: `/${this.marker}`, ...(cgroups ? { cgroups } : {}) };
    this.executors = new Executors({
      node: { name: 'n1', ...inGroups },
      rootDirectory,
      records: () => this.records,
      evict: (...eviction) => this.#agent?.evict(...eviction),
      clock: systemClock,
      logger: silentLogger,
    });
    this.#agent = new NodeAgent({
      client,
      executors: this.executors,
      node: {
        name: 'n1',
        address: '127.0.0.1',
        memoryBytes: 2 ** 30,
        logDirectory: join(rootDirectory, 'logs'),
        imageDirectory: this.#imageDirectory,
        volumeDirectory: join(rootDirectory, 'volumes'),
        ...inGroups,
        executors: this.executors,
        userNamespaces: problem === undefined ? {} : { problem },
        ...facts,
      },
      runtime: this.#runtime,
      records: new TaskRecords(rootDirectory, silentLogger),
      images: new ImagePuller({ directory: this.#imageDirectory, clock: systemClock, ...pulling }),
      events: { record: (_task, happening) => void this.events.push(happening) },
      logger: silentLogger,
    });
    await this.#agent.start();
  }

  get runtime(): Runtime {
    if (!this.#runtime) throw new Error('no agent runs');
    return this.#runtime;
  }

  get records(): TaskRecord[] {
    return this.#agent?.records ?? [];
  }

  /**
   * Starts resource monitoring and eviction. `memory` is the node's capacity, and `flags` set the eviction
   * thresholds.
   */
  async watchOver(memory: string, flags: Partial<NodeResourcesOptions['flags']>): Promise<void> {
    const cgroups = await detectCgroups();
    const runtime = this.#runtime;
    if (!cgroups || !runtime) throw new Error('no control groups are mounted, or no agent runs');
    const { rootDirectory } = this;
    this.resources = await nodeResources({
      flags: {
        rootDirectory,
        logDirectory: join(rootDirectory, 'logs'),
        imageDirectory: this.#imageDirectory,
        cgroupParent: `/${this.marker}`,
        sharedMachine: true,
        pressureTransitionSeconds: 1,
        reserves: { system: {}, agent: {} },
        thresholds: [],
        maxProcesses: undefined,
        lending: 'off',
        lendingEndsPerDay: 0.01,
        lendingHalfLifeSeconds: 300,
        ...flags,
      },
      cgroups,
      runtime,
      capacity: { cpu: '2', memory },
      logger: silentLogger,
      onChange: () => {},
      records: () => this.records,
      freeImageSpace: async () => {},
      evict: (...eviction) => this.#agent?.evict(...eviction),
    });
    this.resources.start();
  }

  /** Stops the agent and leaves its tasks running. */
  async stop(): Promise<void> {
    await this.resources?.stop();
    await this.#agent?.stop();
  }

  /** Destroys the node, and checks that it leaves nothing on the machine. */
  async remove(): Promise<void> {
    await this.stop();
    const { rootDirectory, runDirectory, marker } = this;
    await destroyNode({ rootDirectory, runDirectory, cgroupParent: `/${marker}` });
    expect(tracesOf(marker)).toEqual([]);
    rmSync(rootDirectory, { recursive: true, force: true });
    rmSync(runDirectory, { recursive: true, force: true });
  }

  /** Creates a task whose first container is `container`. Any `spec.containers` are added after it. */
  async create(
    name: string,
    container: Partial<Container>,
    spec: Partial<Task['spec']> = {},
    annotations: Record<string, string> = {},
  ): Promise<void> {
    const usual = { image: 'busybox', resources: {} };
    const others = (spec.containers ?? []).map((other) => ({ ...usual, ...other }));
    const containers = [{ name: 'main', ...usual, ...container }, ...others];
    const { metadata: _metadata, ...draft } = taskObject({
      spec: { terminationGracePeriodSeconds: 1, nodeName: 'n1', ...spec, containers },
    });
    await this.client.create(Task, { ...draft, metadata: { name, namespace: 'default', annotations } });
  }

  get(name: string): Promise<Task> {
    return this.client.get(Task, { namespace: 'default', name });
  }

  until(name: string, what: string, holds: (task: Task) => boolean): Promise<Task> {
    return eventually(`${name}: ${what}`, async () => {
      const found = await this.get(name);
      return holds(found) && found;
    });
  }

  running(name: string): Promise<Task> {
    return this.until(name, 'it runs', ({ status }) => status.phase === 'Running');
  }

  over(name: string): Promise<Task> {
    return this.until(name, 'it is over', ({ status }) => status.finishTime !== undefined);
  }

  /** Marks the task as deleted, as the API server does, and waits until the agent has removed it. */
  async delete(name: string, graceSeconds = 1): Promise<void> {
    const key = { namespace: 'default', name };
    const metadata = { deletionTimestamp: '2030-01-01T00:00:00Z', deletionGracePeriodSeconds: graceSeconds };
    await this.client.patch(Task, key, { type: 'merge', body: { metadata } });
    await eventually(`${name} is gone`, () =>
      this.get(name).then(
        () => false,
        (error) => hasReason(error, 'NotFound'),
      ),
    );
  }

  /**
   * Returns the host path of a file in the task's first container. Tests create such files to signal scripts
   * instead of sleeping.
   */
  inside({ status }: Task, path: string): string {
    return `/proc/${status.containerStatuses?.[0]?.pid}/root${path}`;
  }

  /** Returns the path of the log of one run of a container. */
  logOf({ metadata }: Task, container: string, start = 0): string {
    return logPaths(join(this.rootDirectory, 'logs'), metadata.uid ?? '', container).current(start);
  }
}
