/**
 * Runs further processes of this API server while one core is not enough. They accept connections from the same
 * listening sockets as this process, the primary (design 0123).
 *
 * Invariant: no worker outlives the primary, so none can keep the port from its successor.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import type { Clock } from '../../../lib/clock.ts';
import { readHeartbeat } from '../../../lib/heartbeat.ts';
import type { Logger } from '../../../lib/logger.ts';
import { exponentialDelayMs, Loop } from '../../../lib/loop.ts';
import { apiServerHangLimits, hangDetails, observe, ProgressMonitor } from '../../../lib/progress-monitor.ts';
import { asApiError } from '../../meta/api-error.ts';
import type { Listener } from '../http/listener.ts';
import { isOverloaded, type Load, loadMeter, ProcessCount, reportEveryMs } from './load.ts';
import { type ServiceCall, socketsVariable, type ToPrimary, type ToWorker } from './messages.ts';
import type { PrimaryServices, SharedState } from './primary-services.ts';

export interface WorkerSettings {
  /** The command line and the environment of this process. */
  command: readonly string[];
  env: NodeJS.ProcessEnv;
  listener: Listener;
  /** Set under a supervisor. The workers' heartbeats are stored beside this one. */
  heartbeatFile?: string | undefined;
  /** The number of processes, including the primary. If unset, it follows the load. */
  processes: number | undefined;
}

interface WorkerPoolOptions extends WorkerSettings {
  services: PrimaryServices;
  state: () => SharedState;
  clock: Clock;
  logger: Logger;
}

interface Worker {
  child: ChildProcess;
  ended: Promise<unknown>;
  progress: ProgressMonitor | undefined;
  /** Unset until the worker accepts connections. */
  load?: Load;
  silentIntervals: number;
  isLeaving: boolean;
}

/** A worker that sends no report for this many intervals is killed. At its start, it first lists all objects. */
const maxSilence = { starting: 600, running: 60 };
const restartBackoff = { baseMs: 1000, maxMs: 300_000 };
const stopMs = 6000;
const standardStreams = ['ignore', 'inherit', 'inherit', 'ipc'] as const;

export class WorkerPool {
  readonly #options: WorkerPoolOptions;
  readonly #workers = new Set<Worker>();
  /** The monitors of workers that have exited, which tell their successors why. */
  readonly #freeMonitors: ProgressMonitor[] = [];
  readonly #count = new ProcessCount();
  readonly #measure = loadMeter();
  readonly #loop: Loop;
  #failures = 0;
  #nextStartMs = 0;

  constructor(options: WorkerPoolOptions) {
    const { clock, logger } = options;
    this.#options = options;
    const step = async (): Promise<void> => this.#step();
    this.#loop = new Loop({ name: 'workers', step, intervalMs: reportEveryMs, clock, logger });
  }

  start(): this {
    this.#loop.start();
    return this;
  }

  /** Resolves when the workers have finished their requests and exited. */
  async stop(): Promise<void> {
    await this.#loop.stop();
    await Promise.all(
      [...this.#workers].map(async (worker) => {
        worker.isLeaving = true;
        worker.child.kill('SIGTERM');
        const force = this.#options.clock.after(stopMs, () => worker.child.kill('SIGKILL'));
        await worker.ended;
        force.cancel();
      }),
    );
  }

  /** Sends the shared state to the workers, which answer with their load. */
  publish(): void {
    if (this.#workers.size === 0) return;
    const state = this.#options.state();
    for (const worker of this.#workers) send(worker, { type: 'state', state });
  }

  #step(): void {
    this.publish();
    for (const worker of this.#workers) this.#endHung(worker);
    const active = [...this.#workers].filter(({ isLeaving }) => !isLeaving);
    const own = this.#measure();
    const loads = [own, ...active.flatMap(({ load }) => load ?? [])];
    if (isOverloaded(own, loads)) this.#options.listener.shed();
    for (const worker of active)
      if (worker.load && isOverloaded(worker.load, loads)) send(worker, { type: 'shed' });
    if (active.every(({ load }) => load)) this.#resize(active, loads);
  }

  #endHung(worker: Worker): void {
    const { child, progress, load } = worker;
    const { clock, logger } = this.#options;
    const seen = progress && observe(progress.file, child.pid ?? 0);
    const isSilent = ++worker.silentIntervals > maxSilence[load ? 'running' : 'starting'];
    if (!isSilent && !(seen && progress?.check(seen, clock.monotonicMs()))) return;
    logger.error(
      { worker: child.pid, ...(seen && hangDetails(seen)) },
      'killing a worker that does not respond',
    );
    child.kill('SIGKILL');
  }

  #takeMonitor(): ProgressMonitor | undefined {
    const { heartbeatFile } = this.#options;
    if (heartbeatFile === undefined) return undefined;
    return (
      this.#freeMonitors.pop() ??
      new ProgressMonitor(`${heartbeatFile}.${this.#workers.size}`, apiServerHangLimits)
    );
  }

  #resize(active: readonly Worker[], loads: readonly Load[]): void {
    const { processes, clock } = this.#options;
    const wanted =
      processes ??
      this.#count.next(loads, {
        cores: availableParallelism(),
        freeBytes: process.availableMemory(),
        processBytes: process.memoryUsage.rss(),
      });
    if (wanted > loads.length && clock.monotonicMs() >= this.#nextStartMs) this.#spawn();
    if (wanted >= loads.length) return;
    const newest = active.at(-1)!;
    newest.isLeaving = true;
    send(newest, { type: 'retire' });
  }

  #spawn(): void {
    const { listener, command, env, logger, clock } = this.#options;
    const sockets = listener.descriptors();
    const progress = this.#takeMonitor();
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...command], {
      stdio: [...standardStreams, ...sockets],
      env: {
        ...env,
        ...progress?.launch(),
        [socketsVariable]: sockets.map((_, at) => standardStreams.length + at).join(),
      },
    });
    const ended = new Promise((resolve) => child.once('close', resolve));
    const worker: Worker = { child, ended, progress, silentIntervals: 0, isLeaving: false };
    const startMs = clock.monotonicMs();
    this.#workers.add(worker);
    child.on('error', (error) => logger.error({ err: error }, 'cannot start a worker'));
    child.on('message', (message: ToPrimary) => this.#receive(worker, message));
    child.once('close', (code, signal) => {
      this.#workers.delete(worker);
      if (progress) this.#freeMonitors.push(progress);
      progress?.exited(
        readHeartbeat(progress.file, child.pid ?? 0),
        signal ?? undefined,
        clock.monotonicMs(),
      );
      if (worker.isLeaving) return;
      logger.error({ worker: child.pid, code, signal }, 'a worker exited; its clients must reconnect');
      if (clock.monotonicMs() - startMs > restartBackoff.maxMs) this.#failures = 0;
      this.#nextStartMs = clock.monotonicMs() + exponentialDelayMs(restartBackoff, ++this.#failures);
    });
  }

  #receive(worker: Worker, message: ToPrimary): void {
    if (message.type === 'calls') for (const call of message.calls) void this.#serve(worker, call);
    else if (message.type === 'load') [worker.load, worker.silentIntervals] = [message.load, 0];
  }

  async #serve(worker: Worker, { name, args, id }: ServiceCall): Promise<void> {
    try {
      const result: unknown = Reflect.apply(this.#options.services[name], undefined, args);
      if (id !== undefined) send(worker, { type: 'reply', id, result: await result });
    } catch (error) {
      if (id === undefined) this.#options.logger.error({ err: error, call: name }, "a worker's call failed");
      else send(worker, { type: 'reply', id, error: asApiError(error).toStatus() });
    }
  }
}

/** Ignores errors, because they mean that the worker has exited, which its `close` event reports. */
function send({ child }: Worker, message: ToWorker): void {
  if (child.connected) child.send(message, () => {});
}
