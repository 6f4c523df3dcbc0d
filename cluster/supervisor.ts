/**
 * The supervisor starts a cluster's components, and restarts any that exit, hang or whose configuration changes.
 *
 * Each component runs in its own session and logs to a file, so it survives the supervisor. A new supervisor
 * adopts the components listed in parts.json, identified by PID and start time.
 *
 * Invariant: a component that parts.json lists as running is never started a second time.
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { ExecaMethod } from 'execa';
import type { Clock } from '../lib/clock.ts';
import { systemPath } from '../lib/engines.ts';
import { readHeartbeat } from '../lib/heartbeat.ts';
import type { Logger } from '../lib/logger.ts';
import { backoffMs, Loop } from '../lib/loop.ts';
import { outputTo } from '../lib/output-to.ts';
import {
  apiServerHangLimits,
  defaultHangLimits,
  type HangLimits,
  hangDetails,
  observe,
  ProgressMonitor,
} from '../lib/progress-monitor.ts';
import { allocatorVariables, type Component, type SupervisedHome } from './component.ts';
import { boundLogs } from './component-logs.ts';
import { readJson, writeJson } from './host/json-file.ts';
import {
  identify,
  isAlive,
  isFrozen,
  type ProcessIdentity,
  signal,
  terminate,
} from './host/process-identity.ts';

export interface SupervisorIdentity extends ProcessIdentity {
  /**
   * Whether the supervisor (the process that starts and restarts Gantry's components) was started with
   * `--foreground`. If so, it runs inside the user's `gantry` command and exits with that command.
   */
  inForeground?: boolean;
  /** Whether the supervisor starts the `programs` of machine.json, which builds before 0.2.0 do not. */
  readsPrograms?: boolean;
}

/**
 * The contents of parts.json. This file records the running processes: the supervisor and each component that
 * it manages.
 */
export interface ComponentsRecord {
  supervisor?: SupervisorIdentity;
  /** How many configurations this supervisor has carried out. Earlier versions do not count them. */
  generation?: number;
  parts: Record<string, RunningComponent>;
}

export interface RunningComponent extends ProcessIdentity {
  /** The number of times the component was restarted. */
  restarts: number;
  /** A digest of the component's configuration at its start, used to detect changes. */
  startedAs: string;
  /**
   * The wall-clock time at which the component started. Unset if an earlier version of the supervisor started
   * it.
   */
  startedAtMs?: number;
}

/** The exit of a child process wakes the supervisor. Only polling shows the exit of an adopted component. */
const checkEveryMs = 5000;
const checkAdoptedEveryMs = 500;
const checkStalledEveryMs = 1000;
const restartBackoff = { baseMs: 200, maxMs: 10_000 };
/** A component's restart backoff resets after it has run for this long. */
const healthyAfterMs = 10_000;
/**
 * How long a component may stay suspended (SIGSTOP) before the supervisor kills and restarts it. The delay
 * leaves time to debug the component.
 */
const frozenForMs = 60_000;
/** The grace period between SIGTERM and SIGKILL when a component is reconfigured or removed. */
const graceMs = 5000;

interface ComponentState {
  part: Component;
  running?: RunningComponent;
  progress: ProgressMonitor;
  /** How the last process ended. Known only if this supervisor started it, and shortly after it is gone. */
  exit?: { signal: string | undefined } | undefined;
  goneSinceMs?: number | undefined;
  /** Whether an earlier supervisor started the running process. */
  isAdopted?: boolean;
  restarts: number;
  startedMs: number;
  /**
   * The number of times in a row that the component has exited. The count is reset once the component has run
   * for `healthyAfterMs`.
   */
  failures: number;
  retryAtMs: number;
  /** The time at which the supervisor first saw that the component's process was suspended. */
  frozenSinceMs?: number | undefined;
}

export interface SupervisorOptions {
  clock: Clock;
  logger: Logger;
  self: SupervisorIdentity;
  hangLimits?: HangLimits;
  /** Called with the name of each component whose process has just been started. */
  onLaunch?: (name: string) => void;
}

export async function readComponents(home: Pick<SupervisedHome, 'partsFile'>): Promise<ComponentsRecord> {
  return (await readJson<ComponentsRecord>(home.partsFile)) ?? { parts: {} };
}

export class Supervisor {
  readonly #home: Pick<SupervisedHome, 'partsFile' | 'heartbeats'>;
  readonly #hangLimits: HangLimits | undefined;
  readonly #onLaunch: SupervisorOptions['onLaunch'];
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #self: SupervisorIdentity;
  readonly #states = new Map<string, ComponentState>();
  /** Components that were removed from the configuration but not yet terminated. */
  #dropped: RunningComponent[] = [];
  /**
   * Whether parts.json, the file that records the running components, is out of date. This flag stays true
   * while writes to the file fail, for example on a full disk.
   */
  #isUnsaved = false;
  #generation = 0;
  #appliedGeneration = 0;
  readonly #loop: Loop;
  readonly #logs: Loop;

  constructor(
    home: Pick<SupervisedHome, 'partsFile' | 'heartbeats'>,
    { clock, logger, self, hangLimits, onLaunch }: SupervisorOptions,
  ) {
    this.#onLaunch = onLaunch;
    this.#hangLimits = hangLimits;
    this.#home = home;
    this.#clock = clock;
    this.#logger = logger;
    this.#self = self;
    const logFiles = () => [...this.#states.values()].flatMap(({ part }) => part.logFile ?? []);
    this.#logs = boundLogs(logFiles, { clock, logger });
    this.#loop = new Loop({
      name: 'supervise parts',
      isAligned: true,
      step: () => this.#check(),
      intervalMs: checkEveryMs,
      clock,
      logger,
    });
  }

  /**
   * Starts the components and keeps them running until `stop` is called. Components that are already running
   * are adopted. The supervisor saves its own PID and the list of components to the state file (parts.json)
   * in a single write. A reader of that file therefore never sees a supervisor without its components.
   */
  async start(parts: readonly Component[]): Promise<void> {
    const known = await readComponents(this.#home);
    // Fail before starting anything if the file cannot be written. The next supervisor would not know the
    // components that this one started, and would start them a second time.
    await writeJson(this.#home.partsFile, known);
    await mkdir(this.#home.heartbeats, { recursive: true });
    this.setParts(parts, known.parts);
    await this.#check();
    await this.#save();
    this.#loop.start();
    this.#logs.start();
  }

  /**
   * Replaces the set of components. Changed components are restarted, and removed ones are terminated. Failed
   * components are retried immediately, because the change may have fixed the cause.
   */
  setParts(parts: readonly Component[], running: Record<string, RunningComponent> = {}): void {
    for (const part of parts) {
      const state = this.#states.get(part.name);
      if (state) Object.assign(state, { part, failures: 0, retryAtMs: 0 });
      else this.#states.set(part.name, this.#adopt(part, running[part.name]));
    }
    const wanted = new Set(parts.map(({ name }) => name));
    for (const [name, part] of Object.entries(running)) if (!wanted.has(name)) this.#dropped.push(part);
    for (const [name, state] of this.#states) {
      if (wanted.has(name)) continue;
      if (state.running) this.#dropped.push(state.running);
      this.#states.delete(name);
    }
    this.#generation++;
    this.#loop.wake();
  }

  /** Returns a component's PID, or undefined if it is not running. */
  pidOf(part: string): number | undefined {
    return this.#states.get(part)?.running?.pid;
  }

  /** Stops supervising. The components keep running. */
  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#logs.stop()]);
  }

  #adopt(part: Component, running: RunningComponent | undefined): ComponentState {
    const limits = part.name === 'apiserver' ? apiServerHangLimits : defaultHangLimits;
    const state: ComponentState = {
      part,
      progress: new ProgressMonitor(join(this.#home.heartbeats, part.name), this.#hangLimits ?? limits),
      restarts: running?.restarts ?? 0,
      startedMs: this.#clock.monotonicMs(),
      failures: 0,
      retryAtMs: 0,
    };
    return running && isAlive(running) ? { ...state, running, isAdopted: true } : state;
  }

  async #check(): Promise<number> {
    // Import execa lazily. CLI commands load this module only to read the state file parts.json, and do not
    // need execa.
    const { execa } = await import('execa');
    const generation = this.#generation;
    const dropped = this.#dropped;
    this.#dropped = [];
    await Promise.all([
      ...dropped.map((part) => terminate(part, graceMs, this.#clock)),
      ...[...this.#states.values()].map((state) => this.#endChanged(state)),
    ]);
    const nowMs = this.#clock.monotonicMs();
    let changed = dropped.length > 0 || generation !== this.#appliedGeneration;
    this.#appliedGeneration = generation;
    let nextMs = checkEveryMs;
    for (const state of this.#states.values()) {
      this.#endFrozen(state, nowMs);
      this.#endHung(state, nowMs);
      if (state.progress.isStalled) nextMs = Math.min(nextMs, checkStalledEveryMs);
      if (state.isAdopted) nextMs = Math.min(nextMs, checkAdoptedEveryMs);
      if (state.running && isAlive(state.running)) continue;
      if (state.running && !state.isAdopted && !state.exit) {
        // The exit event wakes the loop. It is late only if a thread of the process is stuck in the kernel.
        state.goneSinceMs ??= nowMs;
        if (nowMs - state.goneSinceMs < graceMs) continue;
      }
      if (state.running) this.#died(state, state.running, nowMs);
      if (state.retryAtMs <= nowMs) changed = this.#launch(state, nowMs, execa) || changed;
      if (!state.running) nextMs = Math.min(nextMs, state.retryAtMs - nowMs);
    }
    if (changed) this.#isUnsaved = true;
    if (this.#isUnsaved) await this.#save();
    return nextMs;
  }

  async #endChanged({ part, running }: ComponentState): Promise<void> {
    if (!running || running.startedAs === digestOf(part)) return;
    this.#logger.info(
      { part: part.name, pid: running.pid },
      'terminating a component to restart it with its new configuration',
    );
    await terminate(running, graceMs, this.#clock);
  }

  #endFrozen(state: ComponentState, nowMs: number): void {
    const { part, running } = state;
    state.frozenSinceMs = running && isFrozen(running) ? (state.frozenSinceMs ?? nowMs) : undefined;
    if (!running || state.frozenSinceMs === undefined || nowMs - state.frozenSinceMs < frozenForMs) return;
    this.#logger.warn(
      { part: part.name, pid: running.pid },
      `component process has been suspended (SIGSTOP) for ${frozenForMs / 1000} s; killing and restarting it`,
    );
    signal(running, 'SIGKILL');
  }

  #endHung({ part, running, progress }: ComponentState, nowMs: number): void {
    if (!running) return;
    const seen = observe(progress.file, running.pid);
    if (progress.check(seen, nowMs) && signal(running, 'SIGKILL'))
      this.#logger.error(
        { part: part.name, pid: running.pid, ...hangDetails(seen) },
        'component has stopped making progress; killing and restarting it',
      );
  }

  #died(state: ComponentState, { pid }: RunningComponent, nowMs: number): void {
    const { part, progress } = state;
    const failure = progress.exited(readHeartbeat(progress.file, pid), state.exit?.signal, nowMs);
    state.failures = nowMs - state.startedMs > healthyAfterMs ? 1 : state.failures + 1;
    state.retryAtMs = nowMs + (state.failures === 1 ? 0 : backoffMs(restartBackoff, state.failures - 1));
    this.#logger.warn(
      {
        part: part.name,
        pid,
        failures: state.failures,
        cause: failure?.cause,
        culprit: failure?.culprit?.id,
      },
      'component exited',
    );
    state.restarts++;
    state.isAdopted = false;
    delete state.running;
  }

  /**
   * Starts a component, and returns whether it started. If it did, the caller must update the supervisor's
   * state file, parts.json.
   */
  #launch(state: ComponentState, nowMs: number, execa: ExecaMethod): boolean {
    const { part } = state;
    const log = part.logFile === undefined ? 'inherit' : openSync(part.logFile, 'a');
    // With these settings, a large list would cost the API server a third more CPU time.
    const allocator = part.name === 'apiserver' ? {} : allocatorVariables;
    const startedAtMs = this.#clock.now();
    try {
      const child = execa(part.command, part.args, {
        detached: true,
        stdio: outputTo(log),
        env: { ...componentEnvironment(process.env), ...allocator, ...part.env, ...state.progress.launch() },
        extendEnv: false,
        cwd: '/',
        reject: false,
      });
      if (child.pid === undefined)
        void child.then(({ cause }) =>
          this.#logger.error({ part: part.name, err: cause }, 'cannot start component'),
        );
      state.exit = undefined;
      state.goneSinceMs = undefined;
      child.nodeChildProcess.on('exit', (_code, name) => {
        if (state.running?.pid === child.pid) state.exit = { signal: name ?? undefined };
        this.#loop.wake();
      });
      child.nodeChildProcess.unref();
      const identity = child.pid === undefined ? undefined : identify(child.pid);
      state.startedMs = nowMs;
      if (!identity) {
        state.failures++;
        state.retryAtMs = nowMs + backoffMs(restartBackoff, state.failures);
        return false;
      }
      state.running = { ...identity, restarts: state.restarts, startedAs: digestOf(part), startedAtMs };
      this.#logger.info({ part: part.name, pid: identity.pid }, 'component started');
      this.#onLaunch?.(part.name);
      return true;
    } finally {
      if (typeof log === 'number') closeSync(log);
    }
  }

  async #save(): Promise<void> {
    const parts: Record<string, RunningComponent> = {};
    for (const [name, { running }] of this.#states) if (running) parts[name] = running;
    await writeJson(this.#home.partsFile, {
      supervisor: this.#self,
      generation: this.#appliedGeneration,
      parts,
    } satisfies ComponentsRecord);
    this.#isUnsaved = false;
  }
}

function digestOf(part: Component): string {
  return createHash('sha256').update(JSON.stringify(part)).digest('hex');
}

/**
 * Returns a minimal environment for components, so that variables such as NODE_OPTIONS cannot affect them.
 */
function componentEnvironment(from: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { PATH: `${from['PATH'] ?? ''}:${systemPath}`, HOME: from['HOME'], LANG: 'C.UTF-8' };
}
