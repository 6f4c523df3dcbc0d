import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { silentLogger } from '../../lib/logger.ts';
import type { Cgroups } from '../../nodeagent/cgroup/cgroups.ts';
import type { TaskNetworks } from '../../nodeagent/network/task-networks.ts';
import type { NodeFacts } from '../../nodeagent/node/node-facts.ts';
import type { ContainerSpec, ContainerState, Runtime } from '../../nodeagent/runtime/runtime.ts';
import type { ContainerLife, TaskRecord } from '../../nodeagent/task/task-record.ts';
import { TaskRecords } from '../../nodeagent/task/task-records.ts';
import { TaskRunner } from '../../nodeagent/task/task-runner.ts';
import { taskStatus } from '../../nodeagent/task/task-status.ts';
import { patience } from '../kit/eventually.ts';
import { container, record, task, testUid } from '../kit/nodeagent-objects.ts';

const full = new Error('ENOSPC: no space left on device');
const running: ContainerLife = { state: 'running', cid: 'c', pid: 1, startedAtMs: 0 };

describe('a task that runs', () => {
  const clock = new VirtualClock();
  let directory: string;
  let runner: TaskRunner;
  /** What the runtime was told, and what was written down, in order. */
  let log: string[];
  let state: ContainerState;
  let look: () => void;
  let onCreate: () => void;
  let problem: Error | undefined;
  let createProblem: Error | undefined;
  let saved: TaskRecord | undefined;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'gantry-runner-'));
    log = [];
    state = { status: 'running', pid: 1 };
    look = onCreate = () => {};
    problem = createProblem = undefined;
    saved = undefined;
  });
  afterEach(async () => {
    await runner.halt();
    rmSync(directory, { recursive: true });
  });

  class LoggedRecords extends TaskRecords {
    override async save(record: TaskRecord): Promise<void> {
      if (problem) throw problem;
      saved = structuredClone(record);
      const life = record.containers[0]?.life;
      log.push(`saved ${life?.state === 'running' && life.signalledAtMs ? 'signalled' : life?.state}`);
    }
  }

  function run(own: TaskRecord, facts: Partial<NodeFacts> = {}): void {
    const runtime = {
      state: async () => {
        look();
        return state;
      },
      create: async ({ cid }: ContainerSpec) => {
        if (createProblem) throw createProblem;
        log.push(`created ${cid}`);
        onCreate();
      },
      start: async () => {
        log.push('started');
        return { pid: 1 };
      },
      signal: async (_cid: string, signal: string) => void log.push(signal),
      delete: async (cid: string) => void log.push(`deleted ${cid}`),
    };
    const node = {
      name: 'n1',
      address: '127.0.0.1',
      memoryBytes: 2 ** 30,
      logDirectory: join(directory, 'logs'),
      imageDirectory: join(directory, 'images'),
      volumeDirectory: join(directory, 'volumes'),
      cgroupParent: '/n1',
      ...facts,
    };
    runner = new TaskRunner(own, {
      node,
      runtime: runtime as Partial<Runtime> as Runtime,
      records: new LoggedRecords(directory, silentLogger),
      configs: { read: async () => undefined },
      images: { ensure: () => Promise.reject(new Error('no images here')), forget: () => {} },
      tasks: () => [own],
      startSlots: new InFlightLimit(1),
      onChange: () => log.push('told'),
      onEvent: () => {},
      logger: silentLogger,
      clock,
    });
    runner.start();
  }

  /** Lets seconds pass until it holds; what reads files takes its own time besides. */
  function inTime(holds: () => void): Promise<void> {
    return vi.waitFor(() => clock.advance(1000).then(holds), patience);
  }

  it('ends with its deadline, and has failed', async () => {
    const limited = task({ spec: { activeDeadlineSeconds: 30 } });
    const own = record(limited, { startedAtMs: clock.now() }, { life: { ...running } });
    run(own);
    await clock.advance(29_000);
    expect(own.stop).toBeUndefined();
    await inTime(() => expect(log).toContain('TERM'));
    state = { status: 'exited', exitCode: 0, oomKilled: false, finishedAtMs: 0 };
    await inTime(() => expect(own.cleaned).toBe(true));
    expect(taskStatus(own, { address: '127.0.0.1' }, 0)).toMatchObject({
      phase: 'Failed',
      reason: 'DeadlineExceeded',
    });
  });

  it('and has filled the disk is removed though its end cannot be written down, and told of', async () => {
    run(record(task({ spec: { restartPolicy: 'Never' } }), {}, { life: { ...running } }));
    await clock.advance(0);
    problem = full;
    state = { status: 'exited', exitCode: 1, oomKilled: false, finishedAtMs: 0 };
    runner.wake();
    await inTime(() => expect(log.slice(0, 2)).toEqual(['told', 'deleted c']));
  });

  it('and whose end found no room on the disk is written down when there is some', async () => {
    const own = record(task({ spec: { restartPolicy: 'Never' } }), {}, { life: { ...running } });
    run(own);
    problem = full;
    state = { status: 'exited', exitCode: 3, oomKilled: false, finishedAtMs: 0 };
    await inTime(() => expect(own.cleaned).toBe(true));
    expect(saved).toBeUndefined();
    problem = undefined;
    await inTime(() => expect(saved).toEqual(own));
    expect(own.containers[0]?.life).toMatchObject({ termination: { exitCode: 3 } });
  });

  it('is fenced only when that is on disk, however often it is asked for', async () => {
    run(record(task(), { isClaimed: true }, { life: { ...running } }));
    problem = full;
    await expect(runner.fence('the lease ran out')).rejects.toThrow(full);
    await expect(runner.fence('the lease ran out')).rejects.toThrow(full);
    problem = undefined;
    await runner.fence('the lease ran out');
    expect(saved?.fenced).toBe('the lease ran out');
  });

  it('is fenced on disk though it is being killed already', async () => {
    run(record(task(), { isClaimed: true }, { life: { ...running } }));
    runner.evict({ reason: 'Evicted', message: 'the node has no memory left' }, 0);
    await clock.advance(0);
    await runner.fence('the lease ran out');
    expect(saved?.fenced).toBe('the lease ran out');
  });

  it('is started when there is room for its record, and makes no container before', async () => {
    const own = record(task());
    run(own);
    problem = full;
    await inTime(() =>
      expect(own.containers[0]).toMatchObject({
        refusals: 3,
        starts: 0,
        life: { reason: 'CreateContainerError' },
      }),
    );
    expect(log).not.toContain('created 0123abcd456789ef-0-0');
    problem = undefined;
    await inTime(() => expect(log).toContain('created 0123abcd456789ef-0-0'));
  });

  it('and leaves a process that cannot be killed gives back its network and its files before that ends', async () => {
    const killAll = vi.fn(async () => {}).mockRejectedValueOnce(new Error('processes 7 cannot be killed'));
    const cgroups = { killAll, remove: async () => {} } as Partial<Cgroups> as Cgroups;
    const networks = { remove: async () => void log.push('network removed') };
    const files = join(directory, 'volumes', testUid);
    mkdirSync(files, { recursive: true });
    const termination = { cid: 'c', exitCode: 0, reason: 'Completed', finishedAtMs: 0 };
    const own = record(task(), {}, { life: { state: 'ended', termination } });
    run(own, { cgroups, networks: networks as Partial<TaskNetworks> as TaskNetworks });
    await vi.waitFor(() => expect(existsSync(files)).toBe(false), patience);
    expect(log).toEqual(['network removed']);
    await inTime(() => expect(own.cleaned).toBe(true));
  });

  it('waits, and says why, when there is no room for its files', async () => {
    const own = record(task());
    writeFileSync(join(directory, 'volumes'), 'no directory');
    run(own, { cgroups: {} as Cgroups });
    await inTime(() =>
      expect(own.containers[0]?.life).toMatchObject({
        reason: 'CreateContainerError',
        message: expect.stringContaining('ENOTDIR'),
      }),
    );
  });

  it('waits, longer each time, and says why when its container cannot be made', async () => {
    const own = record(task());
    createProblem = full;
    state = { status: 'absent' };
    run(own, {
      cgroups: { createBelow: async () => {}, limit: async () => {} } as Partial<Cgroups> as Cgroups,
    });
    await inTime(() =>
      expect(own.containers[0]).toMatchObject({
        refusals: 3,
        restartCount: 0,
        life: { reason: 'CreateContainerError', message: full.message },
      }),
    );
    expect(log).toContain('deleted 0123abcd456789ef-0-0');
    const left = () => readdirSync(join(directory, 'volumes', testUid, 'termination'));
    await vi.waitFor(() => expect(left()).toEqual([]), patience);
    createProblem = undefined;
    state = { status: 'running', pid: 1 };
    await inTime(() => expect(own.containers[0]).toMatchObject({ refusals: 0, life: { state: 'running' } }));
  });

  it('has failed when the node refuses to restart its sidecar, though its main container ends well then', async () => {
    const sidecar = { ...container({ name: 'side' }), restartPolicy: 'Always' as const };
    const own = record(
      task({ spec: { initContainers: [sidecar], runPolicy: 'AtMostOnce' } }),
      {},
      { starts: 1 },
    );
    own.containers[1]!.life = { ...running };
    run(own);
    await inTime(() => expect(log).toContain('TERM'));
    state = { status: 'exited', exitCode: 0, oomKilled: false, finishedAtMs: clock.now() };
    await inTime(() => expect(own.cleaned).toBe(true));
    expect(taskStatus(own, { address: '' }, 0)).toMatchObject({
      phase: 'Failed',
      reason: 'AtMostOnceUnsupported',
    });
  });

  it('is not started when it is deleted while its container is being made, and is gone at once', async () => {
    const own = record(task());
    onCreate = () => runner.stop(30);
    run(own, {
      cgroups: {
        createBelow: async () => {},
        limit: async () => {},
        killAll: async () => {},
        remove: async () => {},
      } as Partial<Cgroups> as Cgroups,
    });
    await vi.waitFor(() => clock.advance(0).then(() => expect(own.cleaned).toBe(true)), patience);
    expect(log).toContain('deleted 0123abcd456789ef-0-0');
    expect(log).not.toContain('started');
    expect(own.containers[0]!.life).toMatchObject({ termination: { reason: 'ContainerNotStarted' } });
  });

  it('is sent TERM before that is written down: an agent killed in between must not forget it', async () => {
    run(record(task(), {}, { life: { ...running } }));
    runner.stop(30);
    await clock.advance(0);
    expect(log.slice(log.indexOf('TERM'))).toEqual(['TERM', 'saved signalled', 'told']);
  });

  it('and is to end has the begin of its grace on disk before it is sent TERM', async () => {
    run(record(task(), {}, { life: { ...running } }));
    runner.stop(30);
    await clock.advance(0);
    expect(log.slice(0, 3)).toEqual(['saved running', 'told', 'TERM']);
    expect(saved?.stop).toEqual({ sinceMs: clock.now(), graceSeconds: 30 });
  });

  it('keeps its grace though the clock is set just when its containers are looked at', async () => {
    run(record(task(), {}, { life: { ...running } }));
    runner.stop(30);
    await clock.advance(0);
    look = () => clock.jump(3_600_000);
    await clock.advance(10_000);
    expect(log).not.toContain('KILL');
  });

  it('is evicted within two minutes, however long its own grace is, and at once if need be', async () => {
    const patient = record(
      task({ spec: { terminationGracePeriodSeconds: 86_400 } }),
      {},
      { life: { ...running } },
    );
    run(patient);
    runner.evict({ reason: 'Evicted', message: 'it has filled its volume' });
    expect(patient.stop?.graceSeconds).toBe(120);
    runner.evict({ reason: 'Evicted', message: 'the node has no memory left' }, 0);
    expect(patient.stop?.graceSeconds).toBe(0);
    expect(patient.eviction?.message).toBe('it has filled its volume');
    await clock.advance(0);
    expect(log).toContain('KILL');
    expect(log).not.toContain('TERM');
  });
});
