import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { silentLogger } from '../../../lib/logger.ts';
import type { Cgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import type { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import type { ContainerSpec, ContainerState, Runtime } from '../../../nodeagent/runtime/runtime.ts';
import type { ContainerLife, TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { TaskRecords } from '../../../nodeagent/task/task-records.ts';
import { TaskRunner } from '../../../nodeagent/task/task-runner.ts';
import { taskStatus } from '../../../nodeagent/task/task-status.ts';
import { patience } from '../../kit/eventually.ts';
import { container, record, task, testUid } from '../../kit/nodeagent-objects.ts';

const full = new Error('ENOSPC: no space left on device');
const running: ContainerLife = { state: 'running', cid: 'c', pid: 1, startedAtMs: 0 };

describe('a running task', () => {
  const clock = new VirtualClock();
  let directory: string;
  let runner: TaskRunner;
  /** The runtime calls, saved records and change notifications, in order. */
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

  /**
   * Advances the virtual clock by seconds until `holds` passes. It also polls in real time, because file I/O
   * is real.
   */
  function inTime(holds: () => void): Promise<void> {
    return vi.waitFor(() => clock.advance(1000).then(holds), patience);
  }

  it('is stopped and fails when its deadline expires', async () => {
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

  it('that filled the disk is reported and removed even though its exit cannot be saved', async () => {
    run(record(task({ spec: { restartPolicy: 'Never' } }), {}, { life: { ...running } }));
    await clock.advance(0);
    problem = full;
    state = { status: 'exited', exitCode: 1, oomKilled: false, finishedAtMs: 0 };
    runner.wake();
    await inTime(() => expect(log.slice(0, 2)).toEqual(['told', 'deleted c']));
  });

  it('that exited on a full disk is saved once there is space', async () => {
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

  it('is fenced only once that is saved to disk, however often fencing is requested', async () => {
    run(record(task(), { isClaimed: true }, { life: { ...running } }));
    problem = full;
    await expect(runner.fence('the lease ran out')).rejects.toThrow(full);
    await expect(runner.fence('the lease ran out')).rejects.toThrow(full);
    problem = undefined;
    await runner.fence('the lease ran out');
    expect(saved?.fenced).toBe('the lease ran out');
  });

  it('is saved as fenced even if it is already being killed', async () => {
    run(record(task(), { isClaimed: true }, { life: { ...running } }));
    runner.evict({ reason: 'Evicted', message: 'the node has no memory left' }, 0);
    await clock.advance(0);
    await runner.fence('the lease ran out');
    expect(saved?.fenced).toBe('the lease ran out');
  });

  it('creates no container until its record can be saved', async () => {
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

  it('with an unkillable process releases its network and files before that process exits', async () => {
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

  it('waits with a reason when its directory cannot be created', async () => {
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

  it('backs off with a reason when its container cannot be created', async () => {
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

  it('fails when the node refuses to restart its sidecar, even if its main container then succeeds', async () => {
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

  it('that is deleted during container creation is not started, and is cleaned up immediately', async () => {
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

  it('is sent TERM before the signal is saved, so that an agent crash cannot skip it', async () => {
    run(record(task(), {}, { life: { ...running } }));
    runner.stop(30);
    await clock.advance(0);
    expect(log.slice(log.indexOf('TERM'))).toEqual(['TERM', 'saved signalled', 'told']);
  });

  it('that is stopping has the start of its grace period saved before it is sent TERM', async () => {
    run(record(task(), {}, { life: { ...running } }));
    runner.stop(30);
    await clock.advance(0);
    expect(log.slice(0, 3)).toEqual(['saved running', 'told', 'TERM']);
    expect(saved?.stop).toEqual({ sinceMs: clock.now(), graceSeconds: 30 });
  });

  it('keeps its grace period even if the clock jumps while its containers are inspected', async () => {
    run(record(task(), {}, { life: { ...running } }));
    runner.stop(30);
    await clock.advance(0);
    look = () => clock.jump(3_600_000);
    await clock.advance(10_000);
    expect(log).not.toContain('KILL');
  });

  it('is evicted within two minutes whatever its grace period, or immediately if required', async () => {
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
